/**
 * Keeps a log readable while a condition lasts, such as pauses on a starved host. Its first occurrence
 * is logged, further ones are only counted, and one line reports the count when it has ended.
 */
import type { Millis } from '../../base/machine.ts'
import type { Scope, Timer } from '../system/scope.ts'
import type { Log } from './log.ts'

/** A condition has ended when it has not occurred for this long. */
const QUIET_PERIOD_MS: Millis = 300_000
/** When there are more, the oldest one counts as ended. */
const MAX_CONDITIONS = 256

interface Condition {
  count: number
  readonly endTimer: Timer
}

export class LastingConditions {
  private readonly scope: Scope
  private readonly say: Log['say']
  /** By description, oldest first. Bounded by `MAX_CONDITIONS`. */
  private readonly conditions = new Map<string, Condition>()

  constructor(scope: Scope, say: Log['say']) {
    this.scope = scope
    this.say = say
    scope.defer(() => {
      for (const description of this.conditions.keys()) this.end(description, 'Until the stop')
    })
  }

  /**
   * Counts occurrences of a condition.
   * @returns whether it has just begun, which the caller logs
   */
  record(description: string, count = 1): boolean {
    const known = this.conditions.get(description)
    const condition = known ?? this.begin(description)
    condition.count += count
    condition.endTimer.restart(QUIET_PERIOD_MS)
    return known === undefined
  }

  /** Logs a message, unless it repeats one whose condition still lasts. */
  readonly sayOnce: Log['say'] = (level, message, steps) => {
    if (this.record(message)) this.say(level, message, steps)
  }

  /** Ends a condition. One that occurred only once needs no second line. */
  end(description: string, heading = 'Ended'): void {
    const condition = this.conditions.get(description)
    if (condition === undefined) return
    this.conditions.delete(description)
    condition.endTimer.cancel()
    if (condition.count > 1)
      this.say('info', `${heading}, ${condition.count} times: ${description}`)
  }

  private begin(description: string): Condition {
    const [oldest] = this.conditions.keys()
    if (oldest !== undefined && this.conditions.size >= MAX_CONDITIONS) this.end(oldest, 'So far')
    const condition = { count: 0, endTimer: this.scope.timer(() => this.end(description)) }
    this.conditions.set(description, condition)
    return condition
  }
}
