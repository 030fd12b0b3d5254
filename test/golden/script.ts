/**
 * Runs golden protocol scripts. Lines starting with `> ` are commands, lines starting with `#` are
 * comments, and the rest is recorded output. A script passes if running it reproduces its text.
 */
import { count } from './commands/count.ts'
import { crash } from './commands/crash.ts'
import { cut } from './commands/cut.ts'
import { explain } from './commands/explain.ts'
import { lock, unlock } from './commands/lock.ts'
import { partition } from './commands/partition.ts'
import { publish } from './commands/publish.ts'
import { bootstrap, recover, request, ring, streamed } from './commands/ring.ts'
import { run } from './commands/run.ts'
import { set } from './commands/set.ts'
import { cluster } from './commands/cluster.ts'
import { show } from './commands/show.ts'
import { pause } from './commands/pause.ts'
import { start } from './commands/start.ts'
import { drain, leave } from './commands/shutdown.ts'
import { until } from './commands/until.ts'
import { view } from './commands/view.ts'
import type { Command } from './command.ts'
import { Scene } from './scene.ts'

export const commands: readonly Command[] = [
  cluster,
  start,
  set,
  show,
  run,
  until,
  crash,
  pause,
  cut,
  partition,
  leave,
  drain,
  publish,
  view,
  explain,
  count,
  bootstrap,
  request,
  streamed,
  recover,
  ring,
  lock,
  unlock,
]

const COMMAND_PREFIX = '> '

/** Runs the commands and returns the script with fresh output. */
export function runScript(script: string): string {
  const scene = new Scene()
  const lines: string[] = []
  let printed = false
  for (const line of script.trimEnd().split('\n')) {
    // Drop the recorded output and the blank lines after it; both are regenerated.
    const isInput =
      line.startsWith(COMMAND_PREFIX) || line.startsWith('#') || (line === '' && !printed)
    if (!isInput) continue
    if (printed) lines.push('')
    printed = false
    lines.push(line)
    if (!line.startsWith(COMMAND_PREFIX)) continue
    const output = runCommand(scene, line.slice(COMMAND_PREFIX.length))
    lines.push(...output)
    printed = output.length > 0
  }
  return `${lines.join('\n')}\n`
}

function runCommand(scene: Scene, line: string): readonly string[] {
  const [name = '', ...args] = line.trim().split(/\s+/)
  const command = commands.find((each) => each.name === name)
  if (command === undefined) return [`there is no command ${name}`]
  try {
    return command.run(scene, args)
  } catch (error) {
    if (!(error instanceof Error)) throw error
    return [`${error.message}; write it as ${command.usage}`]
  }
}
