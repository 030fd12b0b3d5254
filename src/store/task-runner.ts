/** Runs the tasks that the agent sends, and confirms them. */
import type { StoreProgress } from '../client/client.ts'
import type { AgentLink, AgentTask } from './agent-link.ts'
import type { StoreCatchUp } from './catch-up.ts'
import { describeFailure } from './peer-messages.ts'
import type { RangeTasks, StreamStatus } from './range-tasks.ts'
import { hasCode, RETRY_DELAY_MS, type Retrier } from './retry.ts'
import type { Routing } from './routing.ts'
import type { StoreRuntime } from './runtime.ts'

/** The agent then gives up a repair round, and tries again with smaller ranges. */
const ROUND_TIMEOUT_MS = 120_000
const ENDED_TASK_CODES = ['move.unknown', 'drop.unknown', 'repair.unknown']

type TaskOf<Kind> = Extract<AgentTask, { kind: Kind }>

interface TaskRunnerDeps {
  readonly client: AgentLink['client']
  readonly routing: Routing
  readonly rangeTasks: RangeTasks
  readonly catchUp: StoreCatchUp
  readonly retrier: Retrier
  readonly runtime: StoreRuntime
}

interface RunningTask {
  readonly task: TaskOf<'copy' | 'drop'>
  readonly status: StreamStatus
  readonly controller: AbortController
}

export class TaskRunner {
  private readonly deps: TaskRunnerDeps
  /** Either one drop, or at most one stream for each movement. */
  private readonly running = new Set<RunningTask>()

  constructor(deps: TaskRunnerDeps) {
    this.deps = deps
  }

  get streams(): StoreProgress['streams'] {
    return [...this.running].flatMap(({ task, status }) =>
      task.kind === 'copy' ? [{ move: task.move, ranges: task.tasks.length, ...status }] : [],
    )
  }

  async follow(signal: AbortSignal): Promise<void> {
    const { client, retrier, runtime } = this.deps
    for await (const task of client.dataPlaneTasks({ signal, repair: true })) {
      if (task.kind === 'raise') continue
      if (task.kind === 'promise') {
        const comparing = runtime.withTimeout(ROUND_TIMEOUT_MS, signal, (limited) =>
          this.compare(task, limited),
        )
        comparing.catch((error: unknown) => {
          if (!signal.aborted) retrier.report('catch up', error)
        })
        continue
      }
      this.abortSuperseded(task)
      if (task.kind !== 'over') this.start(task, signal)
    }
  }

  private abortSuperseded(next: TaskOf<'copy' | 'drop' | 'over'>): void {
    for (const running of this.running)
      if (supersedes(next, running.task)) {
        running.controller.abort()
        this.running.delete(running)
      }
  }

  private start(task: RunningTask['task'], stop: AbortSignal): void {
    const status: StreamStatus = { rangesDone: 0, bytes: 0 }
    const controller = new AbortController()
    this.running.add({ task, status, controller })
    const signal = AbortSignal.any([stop, controller.signal])
    const attempt = (): Promise<void> =>
      this.moveRanges(task, status, signal).catch((error: unknown) => {
        status.error = describeFailure(error)
        throw error
      })
    const what = task.kind === 'copy' ? `stream ranges for ${task.move}` : 'drop ranges'
    // An error that ends the retries also ends `run`, at the next report.
    this.deps.retrier.run(what, signal, attempt).catch(() => undefined)
  }

  private async moveRanges(
    task: RunningTask['task'],
    status: StreamStatus,
    signal: AbortSignal,
  ): Promise<void> {
    const { client, routing, rangeTasks } = this.deps
    await this.waitUntilServing(signal)
    if (task.kind === 'copy') await rangeTasks.stream(task, status, signal)
    else if (task.epoch < routing.table.epoch) return
    else await rangeTasks.drop(task, signal)
    signal.throwIfAborted()
    await confirm(task.kind === 'copy' ? client.copied(task.move) : client.dropped(task.epoch))
  }

  /** A round is not retried, because the agent starts another. */
  private async compare(round: TaskOf<'promise'>, signal: AbortSignal): Promise<void> {
    const { client, routing, catchUp } = this.deps
    await this.waitUntilServing(signal)
    const { reached, errors } = await catchUp.compare(round, signal)
    await confirm(client.compared(round.round, reached))
    if (errors.length > 0 && routing.table.epoch === round.epoch) throw errors[0]
  }

  /** Until the agent has accepted the ID, the storage may hold another node's rows. */
  private async waitUntilServing(signal: AbortSignal): Promise<void> {
    while (this.deps.routing.servingHostId === undefined) {
      await this.deps.runtime.sleep(RETRY_DELAY_MS, signal)
      signal.throwIfAborted()
    }
  }
}

/**
 * Whether a task ends an earlier one. Ranges are dropped only while nothing moves, so any task ends
 * a drop. A drop also ends all streams, whose `over` events are lost if the connection is down.
 */
function supersedes(next: TaskOf<'copy' | 'drop' | 'over'>, earlier: RunningTask['task']): boolean {
  return next.kind === 'drop' || earlier.kind === 'drop' || next.move === earlier.move
}

async function confirm(request: Promise<void>): Promise<void> {
  await request.catch((error: unknown) => {
    if (!hasCode(error, ENDED_TASK_CODES)) throw error
  })
}
