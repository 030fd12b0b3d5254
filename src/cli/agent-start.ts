/**
 * Implements `murmur agent`: validates the flags, environment and configuration file, then runs the
 * agent.
 */
import { runAgentProcess } from '../compose/agent-process.js'
import { loadConfiguration } from '../agent/configuration/configuration.js'
import { readBoundedFile } from '../agent/configuration/configuration-file.js'
import { renderErrorForOrigins } from '../agent/configuration/origins.js'
import { redactSecrets } from '../base/secrets.js'
import { CommandFailure, usageError } from './failure.js'
import type { CommandContext } from './command-context.js'

/**
 * Runs an agent until it stops.
 *
 * @returns whether the agent had a `--program`, which may still be running
 * @throws {CommandFailure} if a setting is invalid or the agent failed
 */
export async function startAgent(
  { check, ...flags }: Record<string, unknown>,
  context: CommandContext,
): Promise<boolean> {
  const loaded = await loadConfiguration({
    flags,
    env: context.env,
    readFile: readBoundedFile,
  })
  if (loaded.kind === 'refused') throw usageError(formatSettingProblems(loaded.problems))
  if (check === true) {
    const { formatAgentCheck } = await import('./agent-check.js')
    const lines = await formatAgentCheck(loaded.configuration, loaded.warnings).catch(
      (error: unknown) => {
        throw renderErrorForOrigins(loaded.configuration.origins, error)
      },
    )
    context.out.write(`${redactSecrets(lines.join('\n'))}\n`)
    return false
  }
  // LevelDB sets no mode for its files: with this umask only this user can read them.
  process.umask(0o077)
  const exitCode = await runAgentProcess(loaded.configuration, process, loaded)
  // The agent has already logged the cause, so the failure needs no message.
  if (exitCode !== 0) throw new CommandFailure('', exitCode)
  return loaded.configuration.program !== ''
}

function formatSettingProblems(problems: readonly string[]): string {
  const count = problems.length === 1 ? 'one setting is' : `${problems.length} settings are`
  const lines = problems.map((problem) => `  ${problem}`)
  return [`${count} invalid; the agent was not started:`, ...lines].join('\n')
}
