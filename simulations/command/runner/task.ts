/** One simulation run as plain data, and its execution in the current thread. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { assertDefined } from '../../../src/base/assert.ts'
import {
  applyVariant,
  configureImplementation,
  DEFAULT_VARIANT,
  type CustomProtocolSource,
  type ProtocolVariant,
} from '../../protocols/configurations.ts'
import { CustomProtocolRun } from '../../scenarios/custom-run.ts'
import { ProtocolError } from '../../protocols/custom/custom-node.ts'
import { importProtocol } from '../../protocols/custom/import-protocol.ts'
import { findRolesByTrial } from '../../scenarios/role-trials.ts'
import {
  MeasuredRun,
  type MeasurableRun,
  type RunMeasurements,
} from '../../scenarios/measures/measured.ts'
import { toDeadHostMeasures, toDeadHostScenario } from '../../scenarios/dead-host.ts'
import { measuresDeadHost, type RunScope } from '../../scenarios/measures/scope.ts'
import { findBuiltInProtocol } from '../../protocols/catalogue.ts'
import { cutLinksOffGraph } from '../../scenarios/sparse-links.ts'
import { getPlannedEnd, MAX_UNSKIPPED_MS, type Scenario } from '../../engine/scenario.ts'
import { swarmChecks } from '../../swarm/gossip/checks.ts'
import { ChainCheck } from '../../swarm/ring/checkers/chain-check.ts'
import { Transcript, type MessageListener, type TranscriptFilter } from '../../swarm/transcript.ts'
import { WorkEstimate } from './work-estimate.ts'

export interface RunTask {
  /** Includes the settings of the protocol variant. */
  readonly scenario: Scenario
  readonly seed: number
  /** Whether to check safety and convergence, which only the default protocol guarantees. */
  readonly checked: boolean
  /** Set if the protocol has a separate implementation. */
  readonly implementation: CustomProtocolSource | undefined
  /** The whole run by default. */
  readonly scope?: RunScope
  /** Selects the messages to return as text. */
  readonly transcript?: TranscriptFilter | undefined
  /** Gets the messages in place of a transcript. Such a task cannot be sent to another thread. */
  readonly listener?: MessageListener | undefined
}

export interface RunResult extends RunMeasurements {
  readonly transcript: readonly string[]
}

/** Returns why a protocol cannot run a scenario, or undefined if it can. */
export function findProtocolProblem(
  scenario: Scenario,
  { name, implementation }: ProtocolVariant,
): string | undefined {
  if (implementation === undefined) return undefined
  if (
    scenario.skipsIdleTime === true &&
    getPlannedEnd(scenario) > MAX_UNSKIPPED_MS + scenario.recoveryPhase
  )
    return `${name} cannot skip idle time, so its runs last at most 30 days`
  if (scenario.ring === undefined) return undefined
  return `${name} has no ring: ${scenario.name} runs only the agent's code, such as murmur, swim and lifeguard`
}

export function createRunTask(
  scenario: Scenario,
  seed: number,
  variant: ProtocolVariant,
  scope: RunScope = 'all',
): RunTask {
  return {
    scope,
    scenario: applyVariant(scenario, variant),
    seed,
    checked: variant === DEFAULT_VARIANT,
    implementation: configureImplementation(variant, scenario),
  }
}

const PROGRESS_CELL = 0
const STOP_CELL = 1
const PROGRESS_SCALE = 1_000_000

/** The progress of a run and the request to stop it, in memory that two threads can share. */
export class RunControl {
  readonly cells: Int32Array

  constructor(cells: Int32Array = new Int32Array(new SharedArrayBuffer(8))) {
    this.cells = cells
  }

  /** The completed fraction of the work, from 0 to 1. It never decreases. */
  get progress(): number {
    return Atomics.load(this.cells, PROGRESS_CELL) / PROGRESS_SCALE
  }

  get isStopped(): boolean {
    return Atomics.load(this.cells, STOP_CELL) === 1
  }

  advance(progress: number): void {
    if (progress > this.progress)
      Atomics.store(this.cells, PROGRESS_CELL, progress * PROGRESS_SCALE)
  }

  stop(): void {
    Atomics.store(this.cells, STOP_CELL, 1)
  }
}

/** A slice ends after this many events, which are some tens of milliseconds of work. */
const SLICE_EVENTS = 1000

/** Returns the run that measures a dead host, if the task needs it. It checks no invariants. */
export function findSecondRun<T extends Pick<RunTask, 'scenario' | 'scope'>>(
  task: T,
): T | undefined {
  if (!measuresDeadHost(task.scenario, task.scope)) return undefined
  const scenario = toDeadHostScenario(task.scenario)
  return {
    ...task,
    scenario,
    scope: ['fall'],
    checked: false,
    transcript: undefined,
    listener: undefined,
  }
}

/**
 * Executes a run, and its second one if it has any. A stopped run returns its measurements so far,
 * marked as incomplete.
 */
export async function executeRun(task: RunTask, control: RunControl): Promise<RunResult> {
  const second = findSecondRun(task)
  const work = new WorkEstimate(task.scenario, task.scope).total
  const share = work / (work + (second ? new WorkEstimate(second.scenario, second.scope).total : 0))
  const result = await executeInSlices(task, control, (done) => share * done).catch(
    nameModule(task),
  )
  if (second === undefined || !result.complete || result.omitted?.includes('deadHostLastMs'))
    return result
  const { summary, complete } = await executeInSlices(
    second,
    control,
    (done) => share + (1 - share) * done,
  )
  const added = complete ? toDeadHostMeasures(summary) : {}
  return { ...result, complete, summary: { ...result.summary, ...added } }
}

/** A mistake that the simulator finds, such as an invalid effect, has a file but no line. */
function nameModule({ implementation }: RunTask): (thrown: unknown) => never {
  return (thrown) => {
    const url = implementation && 'url' in implementation ? implementation.url : undefined
    if (
      url === undefined ||
      !(thrown instanceof ProtocolError) ||
      / at .*:\d+:\d+/.test(thrown.message)
    )
      throw thrown
    throw new ProtocolError(`${thrown.message} (in ${url})`)
  }
}

/**
 * Yields to the event loop between slices.
 * @param toProgress converts the completed fraction of this run to that of the task
 */
async function executeInSlices(
  task: RunTask,
  control: RunControl,
  toProgress: (done: number) => number,
): Promise<RunResult> {
  const transcript =
    task.transcript && new Transcript(task.transcript, task.implementation !== undefined)
  const estimate = new WorkEstimate(task.scenario, task.scope)
  const run = await startRun(task, task.listener ?? transcript, (fraction) =>
    control.advance(toProgress(estimate.computeSetupProgress(fraction))),
  )
  while (!control.isStopped && run.step(Infinity, SLICE_EVENTS)) {
    control.advance(toProgress(estimate.computeProgress(run.now, run.steps)))
    await task.listener?.drain?.()
    await nextTurn()
  }
  return { ...run.measured, transcript: transcript?.lines() ?? [] }
}

function listExtraChecks(scenario: Scenario): typeof swarmChecks {
  if (scenario.ring !== undefined) return [(context) => new ChainCheck(context)]
  return scenario.swarmChecks === true ? swarmChecks : []
}

async function startRun(
  { scenario, seed, checked, implementation, scope }: RunTask,
  transcript: MessageListener | undefined,
  onSetup: (fraction: number) => void,
): Promise<MeasurableRun> {
  if (implementation === undefined) {
    const extraChecks = checked ? listExtraChecks(scenario) : []
    return new MeasuredRun(cutLinksOffGraph(scenario, seed), seed, {
      checked,
      transcript,
      onSetup,
      scope,
      extraChecks,
    })
  }
  const { settings } = implementation
  if ('builtIn' in implementation) {
    const protocol = assertDefined(
      findBuiltInProtocol(implementation.builtIn),
      implementation.builtIn,
    )
    const onlySpreads = !protocol.roles.includes('failures')
    const options = { onSetup, transcript, scope, roles: protocol.roles, onlySpreads }
    const linked = onlySpreads ? scenario : cutLinksOffGraph(scenario, seed)
    return new CustomProtocolRun(linked, seed, { protocol, settings }, options)
  }
  const protocol =
    'module' in implementation ? implementation.module : await importProtocol(implementation.url)
  const options = { onSetup, transcript, scope, roles: findRolesByTrial({ protocol, settings }) }
  return new CustomProtocolRun(scenario, seed, { protocol, settings }, options)
}
