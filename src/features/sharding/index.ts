/** Shard groups, in which each key has at most one owner among an application's instances. */
import { warnApplication } from '../../agent/events/application-warning.ts'
import type { Feature, FeatureState, Host } from '../../agent/feature.ts'
import type { Millis } from '../../base/machine.ts'
import { WORK_STOP_MS } from '../../cluster/lock-durations.ts'
import { feature as channelsFeature } from '../channels/index.ts'
import { explainUnavailableLocks } from '../locks/agent/lock-error.ts'
import { feature as locksFeature } from '../locks/index.ts'
import { ShareError } from './agent/share-error.ts'
import type { Share, ShareOptions } from './agent/shared-group.ts'
import { SharedGroups, type ShareHost } from './agent/group-manager.ts'

/** The member of `Agent` for shard groups. */
export interface ShardingFacade {
  /**
   * Joins a shard group until the agent stops. The group's shards are distributed over all agents
   * that join it, and each key has at most one owner at a time.
   *
   * @throws {ShareError}
   * @throws {RangeError} if `parts` is not a power of two up to 4096
   */
  share(group: string, options: ShareOptions): Promise<Share>
}

interface ShardingState extends FeatureState {
  readonly facade?: ShardingFacade
  /** The shard groups that this agent's application takes part in. */
  getGroups(): SharedGroups['joinedGroups']
}

export const feature: Feature<ShardingState> = {
  open(host) {
    let groups: SharedGroups | undefined
    /** Hands the shards to other instances, once the application's work on them has ended. */
    const handOver = async (deadline: Millis): Promise<void> => groups?.close(deadline)
    // A stop that does not drain must not wait for the application, whose locks are lost.
    host.scope.defer(() => void handOver(host.clock.now() + WORK_STOP_MS))
    const facade: ShardingFacade = {
      // Report invalid calls by rejecting the promise, not by throwing.
      share: (group, options) =>
        Promise.resolve().then(() => {
          if (host.isStopping) throw new ShareError('share.closed', 'This agent is stopping.')
          host.expectRing()
          groups ??= new SharedGroups(createShareHost(host))
          return groups.share(group, options)
        }),
    }
    return {
      facade,
      handOver,
      takeBack: () => groups?.reopen(),
      getGroups: () => groups?.joinedGroups ?? [],
    }
  },

  metrics({ features }, report) {
    const groups = features.get(feature).getGroups()
    report(
      'shards_owned',
      groups.map(({ group, own }) => [{ group }, own.length]),
    )
    report(
      'shards_acquired',
      groups.map(({ group, acquiredCount }) => [{ group }, acquiredCount]),
    )
  },
}

function createShareHost(host: Host): ShareHost {
  const { node, address, owners, sources } = host
  return {
    scope: host.scope,
    clock: host.clock,
    get hostId() {
      return node.self
    },
    address,
    locks: sources.features.get(locksFeature).locks,
    explainNoLocks: () => explainUnavailableLocks(sources.features.get(locksFeature).locks.host),
    rpc: sources.features.get(channelsFeature).getRpc(),
    ring: () => owners.ring,
    endpoint: (hostId) => owners.findNode(hostId),
    getMetadata: (key) => node.getMetadata(key),
    publish: (key, value) => host.publish(key, value),
    time: () => Math.round(node.time(host.clock.now())),
    subscribe: (listener) => host.subscribe(listener),
    warn: (cause, text) => warnApplication(host.log, cause, text),
  }
}
