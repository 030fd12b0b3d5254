/**
 * Threads that each work on one task at a time. A run depends on its seed alone, so it does not matter
 * which thread takes it.
 */
import { setFlagsFromString } from 'node:v8'
import { Worker } from 'node:worker_threads'
import { assertDefined } from '../../src/base/assert.js'

/**
 * Flags of V8. Each thread compiles the protocol for itself, and by default 40% of the processor time of
 * twenty runs goes into optimizing functions that hardly run afterwards. With this interrupt budget a
 * function has to run six times as long before V8 optimizes it. Simulations also make many short-lived
 * objects, for which larger semi-spaces save collections.
 */
const FLAGS = ['--interrupt-budget=400000', '--min-semi-space-size=16', '--max-semi-space-size=32']

interface Order<Task, Answer> {
  readonly task: Task
  readonly done: (answer: Answer) => void
  readonly failed: (why: Error) => void
}

/** @typeParam Task what a thread is sent. @typeParam Answer what it sends back */
export class Pool<Task, Answer> {
  private readonly file: URL
  private readonly threads: number
  /** The threads that run; bounded by `threads`. */
  private readonly workers = new Set<Worker>()
  /** Workers that wait for a task; bounded by the workers. */
  private readonly idle: Worker[] = []
  /** The task of each other worker; bounded by the workers. */
  private readonly busy = new Map<Worker, Order<Task, Answer>>()
  /** Tasks that wait for a worker; bounded by the calls of `ask` that are open. */
  private readonly waiting: Order<Task, Answer>[] = []

  /** @param file the module that runs in each thread @param threads how many are started, as they are needed */
  constructor(file: URL, threads: number) {
    this.file = file
    this.threads = threads
    for (const flag of FLAGS) setFlagsFromString(flag)
  }

  /** The answer to a task. Rejects where the thread that works on it dies; another thread takes its place. */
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

  /** Forgets a thread that has died. It is called for `error` and again for `exit`. */
  private bury(worker: Worker, why: Error): void {
    if (!this.workers.delete(worker)) return
    const place = this.idle.indexOf(worker)
    if (place >= 0) this.idle.splice(place, 1)
    this.busy.get(worker)?.failed(why)
    this.busy.delete(worker)
    this.assign()
  }
}
