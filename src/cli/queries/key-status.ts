/**
 * Implements `murmur key status`: each node's keys, and what blocks the next step of a key
 * rotation.
 */
import { allShown } from '../../base/shown.js'
import { ENCRYPTION_FACT, readEncryption } from '../../cluster/reports/encryption-fact.js'
import { ask } from '../client/api.js'
import type { CommandContext } from '../command-context.js'
import { natural } from '../../base/natural.js'
import { formatProblems } from '../layout/doctor.js'
import { getTextFormat } from './print-answer.js'
import { trimmedLines } from '../layout/table.js'
import { targetOf } from '../local/target.js'
import type { QueryOptions } from '../asking.js'

/** The codes of the doctor's findings about keys. */
const OF_KEYS = /^(key|keyring|encryption)\./

export async function keyStatus(options: QueryOptions, context: CommandContext): Promise<void> {
  const url = targetOf(options.api, context)
  const { members } = await ask(url, 'GET /v1/gossip', {})
  const doctor = await ask(url, 'GET /v1/doctor', {})
  // A ring member that was stopped with `murmur leave` will return, and then needs the keys.
  const listed = members.some(({ gone }) => gone !== null)
    ? (await ask(url, 'GET /v1/status', {})).nodes
    : []
  const staying = new Set(
    listed.filter(({ state }) => state !== 'left').map(({ hostId }) => hostId),
  )
  const nodes = members
    .filter(({ gone, hostId }) => gone === null || staying.has(hostId))
    .map(({ name, hostId, liveness, facts }) => {
      const said = readEncryption(facts.find(({ key }) => key === ENCRYPTION_FACT)?.text)
      return { name, hostId, liveness, encryption: said.mode, keys: said.keys }
    })
    .sort((a, b) => natural(a.name, b.name) || natural(a.hostId, b.hostId))
  const findings = doctor.findings.filter(({ code = '' }) => OF_KEYS.test(code))
  const lines = options.json
    ? [JSON.stringify({ nodes, findings }, null, 2)]
    : [
        ...statusLines(allShown(nodes)),
        ...(findings.length === 0 ? [] : ['']),
        ...formatProblems(allShown(findings), url, getTextFormat(context.out)),
      ]
  context.out.write(`${lines.join('\n')}\n`)
}

function statusLines(
  nodes: readonly { name: string; liveness: string; encryption: string; keys: readonly string[] }[],
): string[] {
  const rows = nodes.map(({ name, liveness, encryption, keys }) => {
    return [name, liveness, encryption, keys.length === 0 ? '-' : keys.join(' ')]
  })
  return trimmedLines([['Node', 'State', 'Encryption', 'Keys'], ...rows])
}
