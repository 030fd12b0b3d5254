/**
 * Runs an agent as a process. Events go to standard output. SIGTERM drains, SIGINT leaves, and a
 * second signal exits immediately. SIGHUP reloads files, as in other daemons, unless the agent
 * writes to a terminal, in which case it stops.
 */
import winston from 'winston'
import { command, msg } from '../../base/message.js'
import { runAgent } from '../agent.js'
import type { StopHow } from '../api/sources.js'
import type { Configuration, Loaded } from '../configuration/configuration.js'
import { exitCodeOf } from './exit-codes.js'
import { OperatorError } from '../failure.js'
import { lookAtFiles } from '../system/file-watch.js'
import { loadProgram, runProgram } from './program.js'
import { logMessage, type Log } from '../events/log.js'
import { openLog } from '../events/own-log.js'
import { speakerOf } from '../disk/witness.js'
import type { Agent } from '../running.js'
import { inviting } from '../keys/join-code.js'
import { tellSystemd } from './systemd.js'

/** SIGHUP applies only if standard output is a terminal. */
const SIGNALS = { SIGTERM: 'drain', SIGHUP: 'drain', SIGINT: 'leave' } as const satisfies Record<
  string,
  StopHow
>
/**
 * Used if a signal ends the process before the agent has stopped: 128 plus the signal number, as in
 * a shell.
 */
export const EXIT_CODES = { SIGTERM: 143, SIGHUP: 129, SIGINT: 130 } as const

type Signal = keyof typeof SIGNALS

const AGAIN =
  'SIGHUP: reloading the keyring, the API tokens and the TLS ' +
  'certificate. Other settings need a restart.'

/**
 * Raised when a file reaches its size limit (`ulimit -f`). By default it kills the process. With a
 * handler, the write fails instead, as on a full disk.
 */
const FILE_LIMIT = 'SIGXFSZ'
const nothing = (): void => undefined

/** The subset of `process` that is used here, so that tests can substitute it. */
export interface Host {
  readonly env: Readonly<Record<string, string | undefined>>
  readonly stdout: NodeJS.WritableStream
  readonly stderr: NodeJS.WritableStream
  on(signal: Signal | typeof FILE_LIMIT, then: () => void): unknown
  off(signal: Signal | typeof FILE_LIMIT, then: () => void): unknown
  exit(code: number): void
}

/** The warnings and legacy values found while loading the settings. */
type Hints = Partial<Pick<Extract<Loaded, { kind: 'settled' }>, 'warnings' | 'misread'>>

/**
 * Runs an agent until it stops, and returns the exit code. Operator errors are logged, not thrown.
 */
export async function agentProcess(
  configuration: Configuration,
  host: Host = process,
  { warnings = [], misread = {} }: Hints = {},
): Promise<number> {
  const { program } = configuration
  host.on(FILE_LIMIT, nothing)
  const { log: whole, failure } = logFor(configuration, host)
  const speaker = await speakerOf(configuration)
  const log = whole.child?.(speaker) ?? whole
  const signals = handleSignals(host, log)
  try {
    if (failure !== undefined) throw failure
    for (const warning of warnings) log.say('warn', warning)
    const inside = program === '' ? undefined : await loadProgram(program)
    const agent = await runAgent(configuration, { log, misread })
    speaker.name = agent.name
    speaker.hostId = agent.hostId
    signals.govern(agent)
    if ((host.env['NOTIFY_SOCKET'] ?? '') !== '') {
      void tellSystemd(agent, host.env, (level, text) => log.say(level, text))
    }
    if (configuration.new) void invite(agent, configuration, host, log)
    // Bypasses the log, which is already closed if the application fails after the agent has
    // stopped.
    const sayLate = (text: string): void => void host.stderr.write(`${text}\n`)
    if (inside !== undefined) await runProgram(inside, agent, sayLate)
    await agent.ended
    return 0
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error
    sayFailure(log, error)
    return exitCodeOf(error.code)
  } finally {
    signals.release()
    await log.close()
    host.off(FILE_LIMIT, nothing)
  }
}

/**
 * Opens the log. If its file is not writable, falls back to the standard streams and returns the
 * failure.
 */
function logFor(
  { logFormat: format, logLevel: level, logFile: path, logSize, logAge, logKeep }: Configuration,
  { stdout: out, stderr: err }: Host,
): { readonly log: Log; readonly failure?: OperatorError } {
  const streams = { format, level, out, err }
  if (path === '') return { log: openLog(streams, winston) }
  try {
    const file = { path, size: logSize * 1024 * 1024, days: logAge, keep: logKeep }
    return { log: openLog({ ...streams, file }, winston) }
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error
    return { log: openLog(streams, winston), failure: error }
  }
}

/**
 * Prints the join token only to a terminal, because it contains the cluster key and logs have other
 * readers.
 */
async function invite(
  agent: Agent,
  { logFormat, kv, ownData }: Pick<Configuration, 'logFormat' | 'kv' | 'ownData'>,
  { stdout }: Host,
  log: Log,
): Promise<void> {
  await agent.ready.catch(() => undefined)
  if (!isTerminal(stdout) || logFormat !== 'text') {
    logMessage(
      log,
      'info',
      msg`To add more hosts, run ${command('cluster join-token')} on this host.`,
    )
    return
  }
  const flags = [...(kv ? ['--kv'] : []), ...(ownData ? ['--own-data'] : [])]
  const lines = await agent.joinCode().then(
    (code) => inviting(code, flags),
    () => [],
  )
  stdout.write(`\n${lines.join('\n')}\n\n`)
}

function isTerminal(stream: NodeJS.WritableStream): boolean {
  return 'isTTY' in stream && stream.isTTY === true
}

function sayFailure(log: Log, { code, message, next, steps }: OperatorError): void {
  log.say('error', `${message} ${next} (${code})`, steps)
}

/**
 * The first signal stops the agent gracefully. A second one, or one during startup, exits
 * immediately, which the data directory always survives.
 */
function handleSignals(host: Host, log: Log) {
  let agent: Agent | undefined
  let isStopping = false
  const onSignal = (signal: Signal): void => {
    if (signal === 'SIGHUP' && !isTerminal(host.stdout)) {
      lookAtFiles()
      log.say('info', AGAIN)
    } else if (isStopping || agent === undefined) host.exit(EXIT_CODES[signal])
    else {
      isStopping = true
      void agent.stop(SIGNALS[signal])
    }
  }
  const handlers = (['SIGTERM', 'SIGHUP', 'SIGINT'] as const).map(
    (signal) => [signal, () => onSignal(signal)] as const,
  )
  for (const [signal, handler] of handlers) host.on(signal, handler)
  return {
    govern: (started: Agent): void => void (agent = started),
    release: () => handlers.forEach(([signal, handler]) => host.off(signal, handler)),
  }
}
