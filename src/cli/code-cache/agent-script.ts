/** The entry point of the script that runs `murmur agent` from a code cache. */
import { join } from 'node:path'
import { runAgent } from '../../compose/agent.ts'
import { runAgentCommand } from '../agent-main.ts'

export { runAgentCommand }

/**
 * Lets two agents with stores form a ring on loopback and stop, so that V8 compiles the functions of
 * a start.
 * @param folder an empty folder for their files
 */
export async function rehearseStart(folder: string): Promise<void> {
  const bind = '127.0.0.1:0'
  const dataDir = join(folder, 'seed')
  const seed = await runAgent(
    { name: 'seed', bind, api: 'off', expect: 2, dataDir, kv: true },
    { signals: false },
  )
  const hasRing = new Promise((resolve) => seed.on('ring.changed', resolve))
  const command = runAgentCommand([
    ...['agent', '--name', 'joiner', '--bind', bind, '--seeds', seed.address, '--expect', '2'],
    ...['--api', `unix:${join(folder, 'api')}`, '--data-dir', join(folder, 'joiner')],
    ...['--log-format', 'json', '--kv'],
  ])
  await Promise.race([hasRing, command])
  process.emit('SIGTERM', 'SIGTERM')
  await Promise.all([command, seed.stop('drain')])
}
