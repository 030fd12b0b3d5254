/**
 * Runs an agent as a process. Events go to standard output. SIGTERM drains, SIGINT leaves, and a
 * second signal exits immediately. SIGHUP reloads files, as in other daemons, unless the agent
 * writes to a terminal, in which case it stops.
 */
import winston from 'winston'
import { assert } from '../base/assert.ts'
import type { Address } from '../base/machine.ts'
import { formatList } from '../base/text/format-list.ts'
import { command, joinMessages, msg, setting, type MessageText } from '../base/text/message.ts'
import { runAgent, type Agent } from './agent.ts'
import type { StopMode } from '../agent/api/sources.ts'
import type { Configuration, ConfigurationResult } from '../agent/configuration/configuration.ts'
import { getExitCode } from '../agent/process/exit-codes.ts'
import { getRestartConfiguration } from '../agent/process/restart-configuration.ts'
import { OperatorError } from '../agent/failure.ts'
import type { AgentOptions } from '../agent/agent-interface.ts'
import { RunningAgent } from '../agent/running-agent.ts'
import { reloadWatchedFiles } from '../agent/system/file-watch.ts'
import { loadApplication, runApplication } from './application.ts'
import { logMessage, type Log } from '../agent/events/log.ts'
import { openLog } from '../agent/events/agent-log.ts'
import { readLogIdentity } from '../agent/disk/node-manifest.ts'
import { formatJoinInstructions } from '../agent/keys/join-token.ts'
import { listAlternativeHosts } from '../agent/net/advertised-address.ts'
import { notifySystemd } from '../agent/process/systemd.ts'
import { NO_WAIT, Scope } from '../agent/system/scope.ts'
import { machineClock } from '../agent/system/clock.ts'
import { errorMessage } from '../base/text/error-details.ts'

/** SIGHUP applies only if standard output is a terminal. */
const STOP_MODE_BY_SIGNAL = {
  SIGTERM: 'drain',
  SIGHUP: 'drain',
  SIGINT: 'leave',
} as const satisfies Record<string, StopMode>
/**
 * Used if a signal ends the process before the agent has stopped: 128 plus the signal number, as in
 * a shell.
 */
export const SIGNAL_EXIT_CODES = { SIGTERM: 143, SIGHUP: 129, SIGINT: 130 } as const

type Signal = keyof typeof STOP_MODE_BY_SIGNAL

const RELOAD_MESSAGE =
  'SIGHUP: reloading the keyring, the API tokens and the TLS ' +
  'certificate. Other settings need a restart.'

/**
 * Raised when a file reaches its size limit (`ulimit -f`). By default it kills the process. With a
 * handler, the write fails instead, as on a full disk.
 */
const FILE_SIZE_SIGNAL = 'SIGXFSZ'
const ignoreSignal = (): void => undefined

/** The subset of `process` that is used here, so that tests can substitute it. */
export interface ProcessHost {
  readonly env: Readonly<Record<string, string | undefined>>
  readonly stdout: NodeJS.WritableStream
  readonly stderr: NodeJS.WritableStream
  on(signal: Signal | typeof FILE_SIZE_SIGNAL, listener: () => void): unknown
  off(signal: Signal | typeof FILE_SIZE_SIGNAL, listener: () => void): unknown
  exit(code: number): void
}

type Restart = Pick<AgentOptions, 'lastMove' | 'wasMember'>

/** The warnings found while loading the settings. */
type LoadDiagnostics = Partial<Pick<Extract<ConfigurationResult, { kind: 'settled' }>, 'warnings'>>

/** Runs an agent until it stops, and returns the exit code. Operator errors are logged, not thrown. */
export async function runAgentProcess(
  configuration: Configuration,
  host: ProcessHost = process,
  { warnings = [] }: LoadDiagnostics = {},
): Promise<number> {
  const { program } = configuration
  host.on(FILE_SIZE_SIGNAL, ignoreSignal)
  const { log: rootLog, failure } = openProcessLog(configuration, host)
  const logIdentity = await readLogIdentity(configuration)
  const log = rootLog.child?.(logIdentity) ?? rootLog
  const signals = handleSignals(host, log)
  const logTaskError = (error: unknown): void =>
    log.say('error', `A background task failed: ${errorMessage(error)}`)
  const scope = new Scope(machineClock, logTaskError, NO_WAIT)
  try {
    if (failure !== undefined) throw failure
    for (const warning of warnings) log.say('warn', warning)
    const application = program === '' ? undefined : await loadApplication(program)
    const start = async (settings: Configuration, restart?: Restart): Promise<Agent> => {
      const started = await runAgent(settings, { log, ...restart, signals: false })
      logIdentity.name = started.name
      logIdentity.hostId = started.hostId
      signals.setAgent(started)
      return started
    }
    const agent = await start(configuration)
    if ((host.env['NOTIFY_SOCKET'] ?? '') !== '')
      scope.spawn(() =>
        notifySystemd(scope, agent, host.env, (level, text) => log.say(level, text)),
      )
    if (configuration.new) scope.spawn(() => printJoinInstructions(agent, configuration, host, log))
    // Bypasses the log, which is already closed if the application fails after the agent has
    // stopped.
    const reportLateFailure = (text: string): void => void host.stderr.write(`${text}\n`)
    if (application === undefined) await followAddress(agent, start, signals, log)
    else {
      await runApplication(application, agent, reportLateFailure)
      await agent.ended
    }
    return 0
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error
    logFailure(log, error)
    return getExitCode(error.code)
  } finally {
    void scope.close()
    signals.removeHandlers()
    await log.close()
    host.off(FILE_SIZE_SIGNAL, ignoreSignal)
  }
}

/**
 * Restarts the agent within this process whenever its address has changed, until it stops for
 * another reason. An agent that an application holds cannot be replaced like this.
 */
async function followAddress(
  first: Agent,
  start: (configuration: Configuration, restart: Restart) => Promise<Agent>,
  signals: { readonly isStopping: () => boolean },
  log: Log,
): Promise<void> {
  for (let agent = first, wasMember = false; ;) {
    assert(agent instanceof RunningAgent, 'runAgent returns a RunningAgent')
    const move = await Promise.race([agent.addressMove, agent.ended])
    if (move === undefined || agent.isStopping) return agent.ended
    log.say('info', `Restarting the agent to advertise ${move.to}.`)
    const others = listOtherMembers(agent)
    wasMember ||= others.length > 0
    const configuration = getRestartConfiguration(agent.configuration, others)
    await agent.stop('drain')
    await agent.ended
    if (signals.isStopping()) return
    agent = await start(configuration, { lastMove: move, wasMember })
  }
}

/** Includes members that are down, as all are for an agent that has lost its address. */
function listOtherMembers({ node }: RunningAgent): Address[] {
  const others = node.record?.record.members.filter(({ hostId }) => hostId !== node.self) ?? []
  return others.map((member) => node.getLastKnownAddress(member))
}

/**
 * Opens the log. If its file is not writable, falls back to the standard streams and returns the
 * failure.
 */
function openProcessLog(
  { logFormat: format, logLevel: level, logFile: path, logSize, logAge, logKeep }: Configuration,
  { stdout: out, stderr: err }: ProcessHost,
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
async function printJoinInstructions(
  agent: Agent,
  { logFormat, kv, externalData }: Pick<Configuration, 'logFormat' | 'kv' | 'externalData'>,
  { stdout }: ProcessHost,
  log: Log,
): Promise<void> {
  await agent.ready.catch(() => undefined)
  const alternatives = describeAlternativeHosts(agent)
  if (!isTerminal(stdout) || logFormat !== 'text') {
    const hint = msg`To add more hosts, run ${command('cluster join-token')} on this host. They must
      be able to reach ${agent.address}.`
    logMessage(log, 'info', joinMessages([hint, ...alternatives]))
    return
  }
  const flags = [...(kv ? ['--kv'] : []), ...(externalData ? ['--external-data'] : [])]
  const lines = await agent.joinToken().then(
    (joinToken) => [...formatJoinInstructions(joinToken, flags), ...alternatives.map(String)],
    () => [],
  )
  stdout.write(`\n${lines.join('\n')}\n\n`)
}

/** The first host has no seed whose route would show which of its networks is the cluster's. */
function describeAlternativeHosts(agent: Agent): MessageText[] {
  assert(agent instanceof RunningAgent, 'runAgent returns a RunningAgent')
  const hosts = listAlternativeHosts(agent.configuration, agent.address)
  if (hosts.length === 0) return []
  return [
    msg`This host also has ${formatList(hosts)}. If other hosts reach it there instead, restart it
      with ${setting('advertise', 'HOST:PORT')}, and use the new join token.`,
  ]
}

function isTerminal(stream: NodeJS.WritableStream): boolean {
  return 'isTTY' in stream && stream.isTTY === true
}

function logFailure(log: Log, { code, message, next, steps }: OperatorError): void {
  log.say('error', `${message} ${next} (${code})`, steps)
}

/**
 * The first signal stops the agent gracefully. A second one, or one during startup, exits
 * immediately, which the data directory always survives.
 */
function handleSignals(host: ProcessHost, log: Log) {
  let agent: Agent | undefined
  let isStopping = false
  const onSignal = (signal: Signal): void => {
    if (signal === 'SIGHUP' && !isTerminal(host.stdout)) {
      reloadWatchedFiles()
      log.say('info', RELOAD_MESSAGE)
    } else if (isStopping || agent === undefined) host.exit(SIGNAL_EXIT_CODES[signal])
    else {
      isStopping = true
      void agent.stop(STOP_MODE_BY_SIGNAL[signal])
    }
  }
  const handlers = (['SIGTERM', 'SIGHUP', 'SIGINT'] as const).map(
    (signal) => [signal, () => onSignal(signal)] as const,
  )
  for (const [signal, handler] of handlers) host.on(signal, handler)
  return {
    isStopping: () => isStopping,
    setAgent(started: Agent): void {
      agent = started
      // The signal arrived during a restart.
      if (isStopping) void started.stop('drain')
    },
    removeHandlers: () => handlers.forEach(([signal, handler]) => host.off(signal, handler)),
  }
}
