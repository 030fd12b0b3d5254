/**
 * Decides which metadata updates a receipt is for. A receipt names its update by the time of its
 * publication. One that does not, which a custom protocol may send, can be attributed only if
 * the receiver lacks a single update of that publisher.
 */
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import type { Millis } from '../../../src/base/machine.ts'
import type { PropagationTracker } from './propagation.ts'

/** Tells an update from the others of its publisher. */
export interface UpdateName {
  /** By the publisher's clock. Only the whole milliseconds count. */
  readonly published?: Millis | undefined
  readonly key?: string | undefined
}

interface Update extends Pick<UpdateName, 'key'> {
  readonly tracker: PropagationTracker
  /** The update whose value this one replaces. */
  readonly overwritten: Update | undefined
  /** The nodes whose present processes have it; bounded by the nodes of the world. */
  readonly holders: Set<string>
}

export class MetadataUpdates {
  /** Whether some receipt could have been for one of several updates, so that no time is certain. */
  isAmbiguous = false
  /** In the order of publication; bounded by the scenario. */
  private readonly byPublisher = new Map<string, Update[]>()
  /** The same, by publisher and time of publication, so that a receipt costs no search. */
  private readonly byTime = new Map<string, Map<Millis, Update[]>>()
  /** The latest update of each publisher and key; bounded by the scenario. */
  private readonly latest = new Map<string, Update>()

  add(tracker: PropagationTracker, { published = tracker.since, key }: UpdateName): void {
    const { about } = tracker
    const overwritten = this.latest.get(`${about} ${key}`)
    const update = { tracker, key, overwritten, holders: new Set([about]) }
    this.latest.set(`${about} ${key}`, update)
    getOrCompute(this.byPublisher, about, () => []).push(update)
    const ofPublisher = getOrCompute(this.byTime, about, () => new Map<Millis, Update[]>())
    getOrCompute(ofPublisher, Math.floor(published), () => []).push(update)
  }

  /** Records that a node has a new process, which may receive the old updates again. */
  forgetHolder(name: string): void {
    for (const updates of this.byPublisher.values())
      for (const { holders } of updates) holders.delete(name)
  }

  /**
   * Records a receipt. A node that has the latest value of a key needs no earlier one, so those
   * count as received too.
   * @returns the trackers of the updates that are new to the node
   */
  receive(by: string, publisher: string, name: UpdateName): PropagationTracker[] {
    const candidates = this.listMatches(publisher, name).filter(({ holders }) => !holders.has(by))
    if (name.published === undefined && candidates.length > 1)
      this.isAmbiguous ||= candidates.some(({ tracker }) => tracker.awaits(by))
    const trackers: PropagationTracker[] = []
    for (const candidate of candidates) {
      let update: Update | undefined = candidate
      for (; update !== undefined && !update.holders.has(by); update = update.overwritten) {
        update.holders.add(by)
        trackers.push(update.tracker)
      }
    }
    return trackers
  }

  has(publisher: string, name: UpdateName): boolean {
    return this.listMatches(publisher, name).length > 0
  }

  private listMatches(publisher: string, { published, key }: UpdateName): Update[] {
    const updates =
      published === undefined
        ? this.byPublisher.get(publisher)
        : this.byTime.get(publisher)?.get(Math.floor(published))
    return updates?.filter((each) => key === undefined || each.key === key) ?? []
  }
}
