/**
 * Releases this agent's locks as soon as its process dies, whatever the cause. The voters cannot
 * distinguish a dead process from a paused or partitioned one, so they wait for `lockTtl`; the
 * local operating system can. A helper shell waits until a pipe held only by this process closes
 * and the process is gone, then sends datagrams that the agent prepared in advance. The helper is a
 * shell because that needs 1 MB, against 40 MB for Node.
 *
 * The voters still wait for the TTL if the helper dies too, as in a container whose first process
 * is the agent. They also wait if API clients may hold locks, because those clients keep working
 * until they are notified and have stopped, which can take long on a busy machine.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { Socket } from 'node:net'
import { basename } from 'node:path'

/** A datagram that the helper process sends after the agent has exited. */
export interface ExitDatagram {
  readonly host: string
  readonly port: number
  readonly bytes: Uint8Array
}

/**
 * Remembers the last complete input line, then waits until the agent is gone: its pipes close
 * slightly before it exits, and can also close while it is alive. Signals are ignored because
 * supervisors send them to every process that a dead agent leaves behind. The datagrams are sent
 * with bash, which starts instantly. Node, which needs half a second on a busy host, is the
 * fallback if bash or `/proc` is missing. Bash must read no startup file, which may never return:
 * it would read `.bashrc` because its input is a socket, and otherwise the file in `BASH_ENV`.
 */
// oxlint-disable-next-line murmur/settings-as-values -- a flag of bash
const WAIT_FOR_EXIT_SCRIPT = `
trap '' HUP INT TERM
datagrams= tries=0
while read -r line; do datagrams=$line; done
[ "$datagrams" ] || exit
while read -r _ _ _ parent _ < /proc/$$/stat && [ "$parent" = $PPID ]; do
  [ $((tries += 1)) -gt 500 ] && exit
  sleep 0.01
done
send_script=$1
shift
[ "$parent" ] && BASH_ENV= bash --norc -c "$send_script" murmur $datagrams || exec "$@" $PPID "$datagrams"
`

/** Sends each datagram three times, because some may be lost. */
const BASH_SEND_SCRIPT = `
for pause in 0.05 0.2 0; do
  for ((i = 1; i < $#; i += 3)); do
    echo "\${@:i+2:1}" | base64 -d > "/dev/udp/\${@:i:1}/\${@:i+1:1}" || exit
  done
  sleep $pause
done
`

/** Portable fallback for `BASH_SEND_SCRIPT`. It checks for itself that the agent is gone. */
const NODE_SEND_SCRIPT = `
for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.on(signal, () => undefined)
const { createSocket } = require('node:dgram')
const { setTimeout: sleep } = require('node:timers/promises')
const [parent, encoded] = process.argv.slice(-2)
const datagrams = encoded.match(/\\S+ \\S+ \\S+/g)
const sendAfterExit = async () => {
  for (let tries = 0; process.ppid === Number(parent); tries++) {
    if (tries === 500) return
    await sleep(10)
  }
  for (const pause of [50, 200, 0]) {
    for (const datagram of datagrams) {
      const [host, port, bytes] = datagram.split(' ')
      const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4')
      socket.on('error', () => undefined)
      socket.send(Buffer.from(bytes, 'base64'), port, host, () => socket.close())
    }
    await sleep(pause)
  }
}
void sendAfterExit()
`

export class ReleaseOnExit {
  private readonly createDatagrams: () => readonly ExitDatagram[]
  private shell: ChildProcess | undefined
  private isDisabled = false

  /** @param createDatagrams creates the datagrams that release this agent's locks */
  constructor(createDatagrams: () => readonly ExitDatagram[]) {
    this.createDatagrams = createDatagrams
  }

  /** Starts the helper when the application is first granted a lock. */
  handleGrant(): void {
    if (this.isDisabled || this.shell !== undefined) return
    this.shell = spawnHelper()
    this.updateDatagrams()
  }

  /**
   * Passes fresh datagrams to the helper. Call it when the voters, their addresses or the
   * encryption keys may have changed.
   */
  updateDatagrams(): void {
    const pipe = this.shell?.stdin
    // Skip the update if the helper is not reading. Outdated datagrams never release a lock
    // wrongly.
    if (!pipe || pipe.writableNeedDrain) return
    const datagrams = this.createDatagrams().map(
      ({ host, port, bytes }) => `${host} ${port} ${Buffer.from(bytes).toString('base64')}`,
    )
    if (datagrams.length > 0) pipe.write(`${datagrams.join(' ')}\n`)
  }

  /**
   * Stops the helper for good, because the agent is ending its session itself or API clients may
   * hold locks in that session.
   */
  disable(): void {
    this.isDisabled = true
    this.shell?.kill('SIGKILL')
  }
}

function spawnHelper(): ChildProcess | undefined {
  const { execPath, pid, env } = process
  // If PID 1 of a container exits, the helper is killed too. If the executable is an application
  // with a bundled Node, the fallback would start that application again.
  if (pid === 1 || !isNodeExecutable(execPath)) return undefined
  try {
    const shell = spawn(
      '/bin/sh',
      ['-c', WAIT_FOR_EXIT_SCRIPT, 'murmur', BASH_SEND_SCRIPT, execPath, '-e', NODE_SEND_SCRIPT],
      {
        cwd: '/',
        // Leave the terminal and the process group, whose signals are meant for the agent.
        detached: true,
        env: { ...env, NODE_OPTIONS: '' },
        stdio: ['pipe', 'ignore', 'ignore'],
      },
    )
    shell.on('error', () => undefined)
    shell.stdin.on('error', () => undefined)
    shell.unref()
    if (shell.stdin instanceof Socket) shell.stdin.unref()
    return shell
  } catch {
    // The application may lack permission to spawn processes.
    return undefined
  }
}

/** Distributions may append the major version to the name, as in `node-26`. */
function isNodeExecutable(path: string): boolean {
  const [major] = process.versions.node.split('.')
  return new RegExp(`^node(js)?(-?${major})?$`).test(basename(path))
}
