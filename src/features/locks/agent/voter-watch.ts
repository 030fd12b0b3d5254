/**
 * Warns when the lock voters have no member to spare. An instance that a scale-down stops remains a
 * voter, and nothing fails until another one restarts. An application may have no API through which
 * the doctor could report that.
 */
import type { Configuration } from '../../../agent/configuration/configuration.ts'
import { describeLaterDirectory } from '../../../agent/joining/local-directories.ts'
import type { Scope, Timer } from '../../../agent/system/scope.ts'
import { formatList } from '../../../base/text/format-list.ts'
import type { Millis } from '../../../base/machine.ts'
import { command, msg, type MessageText } from '../../../base/text/message.ts'
import { getNodeName, majority } from '../../../cluster/record/record.ts'
import type { Node } from '../../../node/node.ts'

/** Longer than a restart, and than the ring waits before it gives a vote to another member. */
export const NO_SPARE_WARNING_DELAY_MS: Millis = 120_000
/** Longer than the instances of an application take to stop, or to find each other, all at once. */
export const NO_MAJORITY_WARNING_DELAY_MS: Millis = 10_000

type VoterView = Pick<Node, 'self' | 'record' | 'namedRecord' | 'isPresent'>

/** The lock voters, when at most a bare majority of them is up. */
export interface VoterShortage {
  readonly voters: number
  /** The names of those that are down. */
  readonly down: readonly string[]
  readonly hasMajority: boolean
}

/** Returns the worse shortage among the current voters and those that are handing over to them. */
export function findVoterShortage(node: VoterView): VoterShortage | undefined {
  const locks = node.record?.record.locks
  const shortages = [locks?.voters ?? [], locks?.before ?? []].flatMap((voters) => {
    const down = voters.filter((hostId) => hostId !== node.self && !node.isPresent(hostId))
    const spare = voters.length - down.length - majority(voters.length)
    if (down.length === 0 || spare > 0) return []
    const names = down.map((hostId) => getNodeName(node.namedRecord?.record, hostId))
    return { voters: voters.length, down: names, hasMajority: spare === 0 }
  })
  return shortages.find(({ hasMajority }) => !hasMajority) ?? shortages[0]
}

/** For example, `2 of 5 lock voters are down (n4 and n5)`. */
export function describeDownVoters({ voters, down }: VoterShortage): string {
  const verb = down.length === 1 ? 'is' : 'are'
  return `${down.length} of ${voters} lock voters ${verb} down (${formatList(down)})`
}

export function describeVoterShortage(
  shortage: VoterShortage,
  configuration: Configuration,
): MessageText {
  const impact = shortage.hasMajority
    ? 'One more restart would stop all locks, leaders and shards. Start those instances, or remove'
    : 'Locks, leaders and shards have stopped. Start a majority of the voters, and then remove'
  const text = msg`${describeDownVoters(shortage)}. ${impact} the ones that will not return, with
    \`agent.remove(names)\` or ${command('remove', 'NAME')}. To scale down, decommission an instance
    instead of stopping it.`
  const directory = shortage.hasMajority ? undefined : describeLaterDirectory(configuration)
  return directory === undefined ? text : msg`${text} ${directory}`
}

export class VoterWatch {
  private readonly node: VoterView
  private readonly timer: Timer
  private shortage: VoterShortage | undefined

  /** @param warn called once for each shortage that lasts */
  constructor(scope: Scope, node: VoterView, warn: (shortage: VoterShortage) => void) {
    this.node = node
    this.timer = scope.timer(() => this.shortage && warn(this.shortage))
    this.update()
  }

  /**
   * Call when the ring or the liveness of a member has changed. The delay restarts whenever other
   * voters are down, so the restarts of a rolling deployment do not add up.
   */
  update(): void {
    const shortage = findVoterShortage(this.node)
    if (JSON.stringify(shortage) === JSON.stringify(this.shortage)) return
    this.shortage = shortage
    if (shortage === undefined) return this.timer.cancel()
    this.timer.restart(
      shortage.hasMajority ? NO_SPARE_WARNING_DELAY_MS : NO_MAJORITY_WARNING_DELAY_MS,
    )
  }
}
