/** Virtual time, and the tasks that are scheduled in it. */
import type { Micros } from './clock.js'
import { EventHeap } from './heap.js'

type Task = () => void

/** Runs tasks in the order of their times. Tasks with equal times run in the order of scheduling. */
export class VirtualScheduler {
  private nowMicros: Micros = 0
  private readonly tasks = new EventHeap<Task>()

  get now(): Micros {
    return this.nowMicros
  }

  schedule(time: Micros, task: Task): void {
    this.tasks.push(time, task)
  }

  /** Whether a task is scheduled at or before `time`. */
  hasTaskBy(time: Micros): boolean {
    return this.tasks.nextTime <= time
  }

  /** Runs the earliest task, at its time or, if a jump has passed that, now. */
  runNextTask(): void {
    this.nowMicros = Math.max(this.nowMicros, this.tasks.nextTime)
    const task = this.tasks.pop()
    task()
  }

  /** Advances to `time`, if that is still ahead. Earlier tasks that have not run will run late. */
  advanceTo(time: Micros): void {
    this.nowMicros = Math.max(this.nowMicros, time)
  }
}
