/** Lists one user's TCP connections on macOS, in the format that `lsof -F` has for programs. */
import { execFile } from 'node:child_process'
import type { Millis } from '../../base/machine.ts'

/** Only the system's own `lsof` may decide who gets access. */
const SYSTEM_PATH = '/usr/sbin:/usr/bin'
const TIMEOUT_MS: Millis = 10_000
/** The `n` field of a connected socket. */
const NAME_PATTERN = /^n\[?(.+?)\]?:(\d+)->\[?(.+?)\]?:(\d+)$/
/** A client may end its side after it has sent its request. */
const CONNECTED_PATTERN = /^TST=(ESTABLISHED|FIN_WAIT)/

export interface ConnectionEnds {
  readonly localHost: string
  readonly localPort: number
  readonly remoteHost: string
  readonly remotePort: number
}

/** Returns the connections from or to these ports that the user's processes have open. Never rejects. */
export async function listConnections(
  user: number,
  ports: Iterable<number>,
): Promise<ConnectionEnds[]> {
  // -b avoids calls that block on a dead mount, and -n and -P keep addresses numeric.
  const args = ['-bnPw', '-a', `-u${user}`, `-iTCP:${[...ports].join()}`, '-Ts', '-F0fnT']
  const options = {
    env: { PATH: SYSTEM_PATH },
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  } as const
  // The exit code is 1 as soon as one of the ports has no match.
  const output = await new Promise<string>((resolve) => {
    execFile('lsof', args, options, (_, stdout) => resolve(stdout))
  }).catch(() => '')
  return parseConnections(output)
}

/** A line describes a process or a file. Each of its fields begins with a letter, and ends with NUL. */
export function parseConnections(output: string): ConnectionEnds[] {
  return output.split('\n').flatMap((line) => {
    const fields = line.split('\0')
    const [, localHost, localPort, remoteHost, remotePort] =
      NAME_PATTERN.exec(fields.find((field) => field.startsWith('n')) ?? '') ?? []
    const isConnected = fields.some((field) => CONNECTED_PATTERN.test(field))
    if (localHost === undefined || remoteHost === undefined || !isConnected) return []
    return {
      localHost: unmap(localHost),
      localPort: Number(localPort),
      remoteHost: unmap(remoteHost),
      remotePort: Number(remotePort),
    }
  })
}

/** Spells the IPv4 address of a dual-stack socket as IPv4. */
function unmap(host: string): string {
  return host.replace(/^::(ffff:)?(?=\d+\.)/, '')
}
