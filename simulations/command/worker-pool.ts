/**
 * A pool of worker threads that each run one task at a time. A run depends only on its seed, so any
 * thread may take it.
 */
import { Worker } from 'node:worker_threads'
import { assertDefined } from '../../src/base/assert.ts'

interface PendingTask<Task, Result> {
  readonly task: Task
  readonly resolve: (result: Result) => void
  readonly reject: (error: Error) => void
}

/** @typeParam Task the message sent to a worker. @typeParam Answer the worker's response */
export class WorkerPool<Task, Result> {
  private readonly file: URL
  private readonly threads: number
  /** Bounded by `threads`. */
  private readonly workers = new Set<Worker>()
  /** Bounded by the workers. */
  private readonly idle: Worker[] = []
  /** The current task of each busy worker; bounded by the workers. */
  private readonly busy = new Map<Worker, PendingTask<Task, Result>>()
  /** Tasks waiting for a worker; bounded by the pending calls of `run`. */
  private readonly waiting: PendingTask<Task, Result>[] = []

  /**
   * @param file the module that runs in each thread
   * @param threads the maximum number of threads, which are started on demand
   */
  constructor(file: URL, threads: number) {
    this.file = file
    this.threads = threads
  }

  /** Runs a task. Rejects if its worker dies; a new worker is started in its place. */
  run(task: Task): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ task, resolve, reject })
      this.assign()
    })
  }

  async close(): Promise<void> {
    const workers = [...this.workers]
    this.workers.clear()
    await Promise.all(workers.map((worker) => worker.terminate()))
  }

  private assign(): void {
    while (this.waiting.length > 0) {
      const worker = this.idle.pop() ?? this.startWorker()
      if (worker === undefined) return
      const pending = assertDefined(this.waiting.shift(), 'a task that waits')
      this.busy.set(worker, pending)
      worker.postMessage(pending.task)
    }
  }

  private startWorker(): Worker | undefined {
    if (this.workers.size === this.threads) return undefined
    // A thread inherits the flags of the process. With --input-type it could not start from a file.
    const worker = new Worker(`import(${JSON.stringify(this.file.href)})`, { eval: true })
    this.workers.add(worker)
    worker.on('message', (result: Result) => {
      const pending = this.busy.get(worker)
      this.busy.delete(worker)
      this.idle.push(worker)
      pending?.resolve(result)
      this.assign()
    })
    worker.on('error', (error) => {
      this.removeWorker(worker, error instanceof Error ? error : new Error(String(error)))
    })
    worker.on('exit', (code) =>
      this.removeWorker(worker, new Error(`a worker thread exited with ${code}`)),
    )
    return worker
  }

  /** Removes a dead worker. Idempotent, because it is called for both `error` and `exit`. */
  private removeWorker(worker: Worker, error: Error): void {
    if (!this.workers.delete(worker)) return
    const index = this.idle.indexOf(worker)
    if (index >= 0) this.idle.splice(index, 1)
    this.busy.get(worker)?.reject(error)
    this.busy.delete(worker)
    this.assign()
  }
}
