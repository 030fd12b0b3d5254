/** Locks and leader election, for the application and for API clients. */
import { isExplicitlySet } from '../../agent/configuration/origins.ts'
import { warnApplication } from '../../agent/events/application-warning.ts'
import { silentLog } from '../../agent/events/log.ts'
import type { Feature, FeatureState, Host } from '../../agent/feature.ts'
import { describeValue } from '../../base/text/describe-value.ts'
import type { MessageText } from '../../base/text/message.ts'
import { isLockEvent, type LockEvent } from '../../locks/lock-event.ts'
import { createFinding } from '../../reports/finding.ts'
import { collectSelfReportedFindings } from '../../reports/metadata/findings-metadata.ts'
import type { ProgramNode } from '../../agent/key-owners.ts'
import { createFencingFloorHandlers, fetchHighestToken } from './agent/fencing-floor.ts'
import { HolderWatch } from './agent/holder-watch.ts'
import { lead, type LeadOptions, type LeaderRun } from './agent/lead.ts'
import { createLeaseAccess } from './agent/lease-access.ts'
import { createLeaseWatch } from './agent/lease-watch.ts'
import { createLostLockError, type LockHolder } from './agent/lock-error.ts'
import { createLockHandlers, type LockRouteDeps } from './agent/lock-routes.ts'
import { createLockReportHandlers } from './agent/lock-reports.ts'
import { AgentLocks, type LockOptions } from './agent/locks.ts'
import type { Lock } from './agent/lock-handle.ts'
import { ReleaseOnExit } from './agent/release-on-exit.ts'
import { describeVoterShortage, findVoterShortage, VoterWatch } from './agent/voter-watch.ts'
import { checkOptions, type OptionNames } from '../../base/settings/option-names.ts'
import { waitUnlessAborted } from '../../client/when-aborted.ts'

/** The members of `Agent` for locks and leader election. */
export interface LocksFacade {
  /**
   * Acquires a cluster-wide lock. Without `await using`, call `lock.release()` in a `finally`
   * block.
   *
   * @example
   *   await using lock = await agent.lock('doc:17', { wait: 2000 })
   *   console.log(`holding the lock on document 17 with fencing token ${lock.token}`)
   *
   * @throws {LockError} if the lock is not acquired in time. If `signal` aborts, throws its reason.
   */
  lock(name: string, options?: LockOptions): Promise<Lock>
  /**
   * Campaigns for leadership while the agent runs, and calls `run` each time it is elected. At most
   * one process is the leader at a time. The `signal` passed to `run` aborts before another leader
   * is elected, and this process campaigns again once `run` has finished, or a minute after the lock
   * was lost. If `run` returns on its own, this process steps down and campaigns again after a
   * second.
   *
   * If `run` throws, the lock is released and the promise rejects with that error. Errors thrown
   * after its `signal` has aborted are ignored. The promise resolves once `options.signal` aborts or
   * the agent stops, and `run` has finished.
   *
   * @example
   *   await agent.lead('nightly', async ({ token, signal }) => {
   *     while (!signal.aborted) {
   *       console.log(`the only timer of the cluster, with token ${token}`)
   *       await sleep(60_000, undefined, { signal })
   *     }
   *   })
   */
  lead(name: string, run: LeaderRun, options?: LeadOptions): Promise<void>
  /**
   * Asks the lock voters who holds a lock, or leads under that name. Resolves with null if nobody
   * does. The result is a hint: it takes no lock, and the holder may have lost it or died since.
   *
   * @example
   *   const leader = await agent.holderOf('nightly')
   *   if (leader !== null) console.log(`${leader.name} leads, at ${leader.url}`)
   *
   * @throws {LockError} if no majority of the voters responds. If `signal` aborts, throws its reason.
   */
  holderOf(
    name: string,
    options?: { readonly signal?: AbortSignal | undefined },
  ): Promise<(LockHolder & Pick<ProgramNode, 'url'>) | null>
}

interface LocksState extends FeatureState, LockRouteDeps {
  readonly facade?: LocksFacade
  /** Returns the time by the clocks of most members, in epoch milliseconds. */
  readonly readClusterTime: () => number
}

/** The note is shown to others who wait for the lock. */
const DEFAULT_LOCK_NOTE = `pid ${process.pid}`
/** Limit on the lock names listed as being released if the agent stops. */
const MAX_LISTED_LOCKS = 10

const LEAD_OPTIONS: OptionNames<LeadOptions> = { signal: true, note: true, onWaiting: true }
const LOCK_OPTIONS: OptionNames<LockOptions> = { wait: true, ...LEAD_OPTIONS }

export const feature: Feature<LocksState> = {
  open: openLocks,

  routes(sources) {
    const state = sources.features.get(feature)
    const { locks, readClusterTime } = state
    return [
      createLockHandlers(state, sources),
      createLockReportHandlers(locks, sources),
      createFencingFloorHandlers(locks.host, sources, readClusterTime),
    ]
  },

  metrics({ features }, report) {
    const { locks } = features.get(feature)
    report('locks_held', locks.size)
    report('locks_granted', locks.counts.granted)
    report('locks_lost', locks.counts.lost)
  },
}

function openLocks(host: Host): LocksState {
  const { node, findings, scope, clock, transport } = host
  const locks = new AgentLocks({
    scope,
    clock,
    ...createLeaseAccess(host),
    record: () => node.namedRecord?.record,
    explainNotJoined: () => host.explainNoRing(),
    explainGracePeriod: () =>
      collectSelfReportedFindings(node.view(clock.now())).find(
        ({ code }) => code === 'locks.resting',
      ),
    findVoterShortage: () => findVoterShortage(node),
    warn: (cause, text) => warnApplication(host.log, cause, text),
  })
  const watchLease = createLeaseWatch(locks)
  /** Starts with the first request for a lock, because nobody else misses the voters. */
  let voterWatch: VoterWatch | undefined
  const releaseOnExit = new ReleaseOnExit(() =>
    node
      .createExitMessages()
      .flatMap(({ to, bytes }) =>
        'datagrams' in transport
          ? (transport.datagrams.prepareDetachedDatagram(to, bytes) ?? [])
          : [],
      ),
  )
  // The helper process needs real sockets.
  if (!('datagrams' in transport)) releaseOnExit.disable()
  // Not deferred, so that holders lose their locks before the features that use locks close.
  scope.signal.addEventListener('abort', () => {
    locks.close()
    releaseOnExit.disable()
  })

  /** Notifies lock holders first. Only lost locks are emitted as agent events. */
  const onLockEvent = (event: LockEvent): void => {
    if (event.kind === 'lock.muted') return
    if (event.kind === 'lock.resting')
      return event.left === 0
        ? findings.clear('locks.resting')
        : findings.report(
            createFinding('locks.resting', {
              resetAt: clock.wall(),
              until: clock.wall() + event.left,
            }),
          )
    if ('claim' in event)
      voterWatch ??= new VoterWatch(scope, node, (shortage) =>
        host.warn(describeVoterShortage(shortage, host.configuration)),
      )
    // Prepare the release on exit first, because the process may die as soon as the application has
    // the lock.
    if (event.kind === 'lock.granted') {
      if (locks.hasClients || host.configuration.keepLocks) releaseOnExit.disable()
      else releaseOnExit.handleGrant()
      watchLease()
    }
    locks.handleEvent(event)
    if (event.kind !== 'lock.lost' || host.isStopping) return
    const { name, token, why } = event
    host.emit(event.kind, { name, token, why })
    // A log has the event already.
    if (host.log === silentLog)
      warnApplication(host.log, `${event.kind}: ${why}`, createLostLockError(event).message)
  }

  return {
    locks,
    api: host.configuration.api,
    holderWatch: createHolderWatch(host),
    readClusterTime: () => node.time(clock.now()),
    facade: createFacade(host, locks),
    onEvent(event) {
      if (isLockEvent(event)) onLockEvent(event)
      const { kind } = event
      if (kind === 'ring.changed' || kind === 'member.up' || kind === 'self.reborn')
        releaseOnExit.updateDatagrams()
      if (kind === 'ring.changed' || kind.startsWith('member.')) voterWatch?.update()
    },
    // The prepared release must be encrypted with the current key.
    onKeysChanged: () => releaseOnExit.updateDatagrams(),
    drain: () => locks.shutDown(),
    getHeldLocks: () => ({ count: locks.size, names: locks.listHeldNames(MAX_LISTED_LOCKS) }),
    fetchHighestToken: () => fetchHighestToken(locks),
  }
}

function createHolderWatch(host: Host): HolderWatch | undefined {
  const { scope, log, configuration } = host
  const timeoutMs = configuration.holderTimeout
  if (timeoutMs === 0) return undefined
  const isAskedFor = isExplicitlySet(configuration.origins, 'holderTimeout')
  const warn = isAskedFor ? (text: MessageText) => host.warn(text) : undefined
  return new HolderWatch({ scope, timeoutMs, log, warn })
}

function createFacade(host: Host, locks: AgentLocks): LocksFacade {
  return {
    async lock(name, options) {
      checkOptions(options, LOCK_OPTIONS)
      host.expectRing()
      return locks.lock(name, { note: DEFAULT_LOCK_NOTE, ...options })
    },
    async lead(name, run, options) {
      checkOptions(options, LEAD_OPTIONS)
      // Validate now: `run` is called only after election, when an error could no longer be traced
      // to this call.
      if (typeof run !== 'function')
        throw new TypeError(`The callback of lead() must be a function, not ${describeValue(run)}`)
      host.expectRing()
      return lead(locks, name, run, { note: DEFAULT_LOCK_NOTE, ...options })
    },
    async holderOf(name, options) {
      checkOptions(options, { signal: true })
      const holder = await waitUnlessAborted(options?.signal, () => locks.findHolder(name))
      if (holder === null) return null
      // The ring names no standby agent, and `members()` omits application hosts.
      const { members } = host.node.view(host.clock.now(), [holder.hostId])
      const member = members.find(({ hostId }) => hostId === holder.hostId)
      const url = host.owners.getUrl(holder.hostId) ?? ''
      return { ...holder, name: member?.name ?? holder.name, ...(url !== '' && { url }) }
    },
  }
}
