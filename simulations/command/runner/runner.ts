/**
 * Executes simulation runs in worker threads. Even a single run gets one, so that the calling
 * thread can report progress and handle a signal in every phase of the run.
 */
import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { ProtocolError } from '../../protocols/custom/custom-node.ts'
import { WorkerPool } from '../worker-pool.ts'
import { executeRun, findSecondRun, RunControl, type RunResult, type RunTask } from './task.ts'
import { WorkEstimate } from './work-estimate.ts'
import type { RunRequest, RunResponse } from './worker.ts'

export interface RunBatch {
  /** The runs with their numbers. They are taken one by one, as threads become free. */
  readonly tasks: Iterable<readonly [run: number, task: RunTask]>
  /** The sum of `estimateWork` over all tasks. */
  readonly totalWork: number
  /** The maximum number of runs at once. With 0, they run one by one in the calling thread. */
  readonly maxThreads: number
  /** Called in order of completion. After an abort, it may receive incomplete results. */
  readonly onResult: (run: number, result: RunResult) => Promise<void> | void
}

export interface BatchOptions {
  readonly signal?: AbortSignal | undefined
  /** @param fraction the completed fraction of the work, from 0 to 1 */
  readonly onProgress?: ((fraction: number) => void) | undefined
}

const PROGRESS_INTERVAL_MS = 100

/** After an abort, a thread that has not returned its partial result by then is terminated. */
const STOP_GRACE_MS = 300

export function estimateWork(task: Pick<RunTask, 'scenario' | 'scope'>): number {
  const second = findSecondRun(task)
  return new WorkEstimate(task.scenario, task.scope).total + (second ? estimateWork(second) : 0)
}

/**
 * Executes a batch. Returns early if the signal aborts.
 *
 * @throws {ProtocolError} if a custom protocol fails
 */
export async function executeBatch(batch: RunBatch, options: BatchOptions): Promise<void> {
  const { signal, onProgress } = options
  const workerUrl = findWorkerUrl()
  const threads = Math.min(batch.maxThreads, availableParallelism())
  const pool =
    threads > 0 && workerUrl !== undefined
      ? new WorkerPool<RunRequest, RunResponse>(workerUrl, threads)
      : undefined
  const tasks = batch.tasks[Symbol.iterator]()
  /** The estimated work of each active run; bounded by the threads. */
  const active = new Map<RunControl, number>()
  let finishedWork = 0
  let isStopped = signal?.aborted === true

  const executeTasks = async (): Promise<void> => {
    while (!isStopped) {
      const next = tasks.next()
      if (next.done === true) return
      const [run, task] = next.value
      const control = new RunControl()
      const work = estimateWork(task)
      active.set(control, work)
      const result = await (pool ? executeInPool(pool, task, control) : executeRun(task, control))
      active.delete(control)
      if (result.complete) finishedWork += work
      await batch.onResult(run, result)
    }
  }
  const reportProgress = (): void => {
    let work = finishedWork
    for (const [{ progress }, total] of active) work += progress * total
    if (!isStopped && batch.totalWork > 0) onProgress?.(Math.min(1, work / batch.totalWork))
  }
  const stop = (): void => {
    isStopped = true
    for (const control of active.keys()) control.stop()
  }

  const progressTimer = setInterval(reportProgress, PROGRESS_INTERVAL_MS)
  const grace = startGraceOnAbort(signal, stop)
  try {
    const done = Promise.all(Array.from({ length: pool ? threads : 1 }, executeTasks))
    await (pool ? Promise.race([done, grace.expired]) : done)
    reportProgress()
  } finally {
    stop()
    clearInterval(progressTimer)
    grace.cancel()
    await pool?.close()
  }
}

async function executeInPool(
  pool: WorkerPool<RunRequest, RunResponse>,
  task: RunTask,
  { cells }: RunControl,
): Promise<RunResult> {
  const response = await pool.run({ task, cells })
  if ('protocolError' in response) throw new ProtocolError(response.protocolError)
  return response
}

/** Calls `stop` when the signal aborts, and resolves `expired` after the grace period. */
function startGraceOnAbort(signal: AbortSignal | undefined, stop: () => void) {
  let cancel = (): void => undefined
  const expired = new Promise<void>((resolve) => {
    let timer: NodeJS.Timeout | undefined
    const onAbort = (): void => {
      stop()
      timer = setTimeout(resolve, STOP_GRACE_MS)
    }
    signal?.addEventListener('abort', onAbort)
    cancel = () => {
      signal?.removeEventListener('abort', onAbort)
      clearTimeout(timer)
    }
  })
  return { expired, cancel }
}

/**
 * Returns undefined if there is no compiled worker: in the TypeScript sources, or in an
 * application's own bundle. Runs then use the calling thread.
 */
export function findWorkerUrl(): URL | undefined {
  const { url } = import.meta
  // In the bundled command, this code is in a chunk one directory below the worker's file.
  const path = url.endsWith('/runner/runner.js') ? './worker.js' : '../simulation-worker.js'
  const worker = new URL(path, url)
  return existsSync(worker) ? worker : undefined
}
