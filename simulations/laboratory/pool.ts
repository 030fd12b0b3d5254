/**
 * A pool of worker threads that each run one task at a time. A run depends only on its seed, so any
 * thread may take it.
 */
import { setFlagsFromString } from 'node:v8'
import { Worker } from 'node:worker_threads'
import { assertDefined } from '../../src/base/assert.js'

/**
 * Each thread compiles the protocol separately, and by default 40% of the CPU time of twenty runs
 * goes into optimizing functions that rarely run afterwards. With this interrupt budget, a function
 * must run six times as long before V8 optimizes it. Simulations also allocate many short-lived
 * objects, so larger semi-spaces save garbage collections.
 */
const FLAGS = ['--interrupt-budget=400000', '--min-semi-space-size=16', '--max-semi-space-size=32']

interface Order<Task, Answer> {
  readonly task: Task
  readonly done: (answer: Answer) => void
  readonly failed: (why: Error) => void
}

/** @typeParam Task the message sent to a worker. @typeParam Answer the worker's response */
export class Pool<Task, Answer> {
  private readonly file: URL
  private readonly threads: number
  /** Bounded by `threads`. */
  private readonly workers = new Set<Worker>()
  /** Bounded by the workers. */
  private readonly idle: Worker[] = []
  /** The current task of each busy worker; bounded by the workers. */
  private readonly busy = new Map<Worker, Order<Task, Answer>>()
  /** Tasks waiting for a worker; bounded by the pending calls of `ask`. */
  private readonly waiting: Order<Task, Answer>[] = []

  /**
   * @param file the module that runs in each thread
   * @param threads the maximum number of threads, which are started on demand
   */
  constructor(file: URL, threads: number) {
    this.file = file
    this.threads = threads
    for (const flag of FLAGS) setFlagsFromString(flag)
  }

  /** Runs a task. Rejects if its worker dies; a new worker is started in its place. */
  ask(task: Task): Promise<Answer> {
    return new Promise((done, failed) => {
      this.waiting.push({ task, done, failed })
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
      const worker = this.idle.pop() ?? this.start()
      if (worker === undefined) return
      const order = assertDefined(this.waiting.shift(), 'a task that waits')
      this.busy.set(worker, order)
      worker.postMessage(order.task)
    }
  }

  private start(): Worker | undefined {
    if (this.workers.size === this.threads) return undefined
    const worker = new Worker(this.file)
    this.workers.add(worker)
    worker.on('message', (answer: Answer) => {
      const order = this.busy.get(worker)
      this.busy.delete(worker)
      this.idle.push(worker)
      order?.done(answer)
      this.assign()
    })
    worker.on('error', (why) => {
      this.bury(worker, why instanceof Error ? why : new Error(String(why)))
    })
    worker.on('exit', (code) => this.bury(worker, new Error(`a worker thread exited with ${code}`)))
    return worker
  }

  /** Removes a dead worker. Idempotent, because it is called for both `error` and `exit`. */
  private bury(worker: Worker, why: Error): void {
    if (!this.workers.delete(worker)) return
    const place = this.idle.indexOf(worker)
    if (place >= 0) this.idle.splice(place, 1)
    this.busy.get(worker)?.failed(why)
    this.busy.delete(worker)
    this.assign()
  }
}
