/** Runs tasks one after another. */
export class SerialQueue {
  /** The tasks that run or wait. Callers check it to bound the queue. */
  length = 0
  private tail: Promise<unknown> = Promise.resolve()

  run<T>(task: () => Promise<T>): Promise<T> {
    this.length++
    const result = this.tail.then(task).finally(() => this.length--)
    this.tail = result.catch(() => undefined)
    return result
  }
}
