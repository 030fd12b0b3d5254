/**
 * Implements `murmur token`, which computes the ring token of a key as Cassandra's
 * Murmur3Partitioner does. It contacts no agent.
 */
import type { Command } from 'commander'
import { encodeUtf8 } from '../base/utf8.ts'
import { formatToken, hashKey, tokenOf } from '../ring/token.ts'
import { usageError } from './failure.ts'
import { formatTable } from './layout/table.ts'
import type { CommandContext } from './command-context.ts'

const NOTES = `
Keys are UTF-8 text, hashed as by Cassandra's Murmur3Partitioner. With --hex, each key is a byte
string such as 00ff. The token equals the hash, except that the empty key has the minimum token.
A Cassandra key that is not text needs --hex: the int 7 is 00000007. See docs/coming-from.md.

Examples:
  murmur token user:17 user:18
  murmur token --hex 0001610000016200 --json
`

export function addTokenCommand(program: Command, context: CommandContext): void {
  program
    .command('token')
    .description('compute the ring token of a key')
    .argument('<key...>', 'keys as text, or as bytes with --hex')
    .option('--hex', 'read keys as hexadecimal bytes')
    .option('--json', 'print JSON: [ { key, hash, token } ]')
    .addHelpText('after', NOTES)
    .action((keys: readonly string[], options: { hex?: true; json?: true }) => {
      const rows = keys.map((key) => computeTokenRow(key, options.hex === true))
      context.out.write(options.json ? `${JSON.stringify(rows)}\n` : formatTokenRows(rows))
    })
}

interface TokenRow {
  readonly key: string
  readonly hash: string
  readonly token: string
}

function computeTokenRow(key: string, hex: boolean): TokenRow {
  const bytes = hex ? parseHex(key) : encodeUtf8(key)
  return { key, hash: formatToken(hashKey(bytes)), token: formatToken(tokenOf(bytes)) }
}

function parseHex(hex: string): Uint8Array {
  const digits = hex.replace(/^0x/, '')
  if (!/^([0-9a-fA-F]{2})*$/.test(digits))
    throw usageError(`"${hex}" is not valid hexadecimal. Expected pairs of digits, such as 00ff.`)
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16))
}

function formatTokenRows(rows: readonly TokenRow[]): string {
  const lines = formatTable(rows.map(({ key, token }) => [token, key]))
  return lines.map((line) => `${line}\n`).join('')
}
