/** Makes a start with `new` wait for the holder of its data directory, which a reload is about to stop. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
// oxlint-disable-next-line murmur/scoped -- awaited by startup
import { setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.ts'
import { msg, setting } from '../../base/text/message.ts'
import { machineClock } from '../system/clock.ts'
import { LONG_WAIT_MS } from './claim-rules.ts'
import { checkNotRefused, createObservation } from './observation.ts'
import type { Start } from './rivals.ts'

const POLL_MS: Millis = 250

export class PredecessorWait {
  private readonly start: Start
  private readonly deadline = machineClock.now() + LONG_WAIT_MS
  private hasWarned = false

  constructor(start: Start) {
    this.start = start
  }

  /** @throws {OperatorError} new.again, if its holder will not stop for this agent, or has not in time */
  async pauseForDirectory(path: string): Promise<void> {
    const { configuration, warn, signal } = this.start
    const pid = Number(await readFile(join(path, 'agent.pid'), 'utf8').catch(() => ''))
    const what = `${pid > 0 ? `process ${pid}` : 'another process'} holds ${path}`
    const mayStop = warn !== undefined && pid !== process.pid && machineClock.now() < this.deadline
    const advice = msg`Stop that process. To add an instance to its cluster, give this one
      ${setting('join', 'FILE')} instead of ${setting('new')}. For a separate cluster, give it its
      own ${setting('dataDir')} and ${setting('cluster')}.`
    const observation = createObservation(mayStop ? 'predecessor' : 'occupied', what, advice)
    checkNotRefused(configuration, [observation])
    if (!this.hasWarned) warn?.(msg`This agent waits, because ${what}. ${advice}`)
    this.hasWarned = true
    await sleep(POLL_MS)
    signal?.throwIfAborted()
  }
}
