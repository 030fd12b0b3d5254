/** Keeps the node's seeds resolved, and starts gossip once it is safe to contact them. */
import type { Address, Millis } from '../../base/machine.ts'
import type { NodeCommand } from '../../node/node.ts'
import { LastingConditions } from '../events/lasting-conditions.ts'
import type { Host, TransportEncryption } from '../feature.ts'
import { SeedLookup } from '../net/seeds.ts'
import { within } from '../system/deferred.ts'
import type { Scope } from '../system/scope.ts'
import type { AgentComponents } from './components.ts'

/** How often the seeds resolved so far are probed while other DNS lookups are pending. */
const SEED_PROBE_INTERVAL_MS: Millis = 1000

export interface SeedContactDeps {
  /** Runs the lookups, which a stop does not wait for. */
  readonly scope: Scope
  readonly command: (command: NodeCommand) => void
  readonly emit: Host['emit']
  readonly isStopping: () => boolean
  /** Called after each round of lookups, with the addresses of other nodes. */
  readonly onResolved: (addresses: readonly Address[]) => void
}

export class SeedContact {
  readonly lookup: SeedLookup
  /** Whether seed resolution has produced a first result, or there are no seeds. */
  isResolved: boolean
  private readonly components: AgentComponents
  private readonly deps: SeedContactDeps

  constructor(components: AgentComponents, deps: SeedContactDeps) {
    this.components = components
    this.deps = deps
    this.isResolved = components.configuration.seeds.length === 0
    this.lookup = this.createLookup()
  }

  /**
   * Starts the node. If it may bootstrap a ring, it first waits until no seed rejects its key. With
   * an outdated key it would see no peers and bootstrap a second ring.
   */
  async startGossip(): Promise<void> {
    const { encryption, configuration, node } = this.components
    const mayBootstrap = configuration.expect > 0 && node.record === undefined
    if (!this.isResolved) this.deps.command({ kind: 'seeds', addresses: [], unresolved: true })
    // The start has checked that the seeds have the loopback key.
    if (encryption !== undefined && configuration.keyring !== '' && mayBootstrap) {
      await this.waitUntilSeedsAcceptKey(encryption)
      this.deps.command({ kind: 'start' })
    } else {
      this.deps.command({ kind: 'start' })
      this.deps.scope.spawn(() => this.lookup.start())
    }
  }

  /** Returns as soon as one seed accepts the key, without waiting for slow DNS lookups. */
  private async waitUntilSeedsAcceptKey(encryption: TransportEncryption): Promise<void> {
    const getSeedAddresses = (): Address[] =>
      this.lookup.list().flatMap(({ addresses }) => addresses)
    const resolved = this.lookup.start().then(() => true)
    while ((await within(resolved, SEED_PROBE_INTERVAL_MS)) === undefined)
      if (
        this.deps.isStopping() ||
        (await encryption.probeSeeds(getSeedAddresses())).includes('accepted')
      )
        return
    await encryption.waitUntilKeyAccepted(getSeedAddresses())
  }

  private createLookup(): SeedLookup {
    const { configuration, resolver, log, address, internalAddress, transport } = this.components
    const problems = new LastingConditions(this.deps.scope, (level, text) => log.say(level, text))
    return new SeedLookup(this.deps.scope, {
      seeds: configuration.seeds,
      isSelf: (seed, isNamed) =>
        seed === address || seed === internalAddress || transport.isOwnAddress(seed, isNamed),
      canSendTo: (seed) => transport.datagrams.canSendTo(seed),
      resolver,
      onAddresses: (addresses, { pooled, self, unresolved }) => {
        const all = self ? [...addresses, address] : addresses
        this.deps.command({ kind: 'seeds', addresses: all, pooled, unresolved })
        this.isResolved = true
        this.deps.onResolved(addresses)
      },
      onProblem: (seed, problem) => {
        this.deps.emit('seed.unresolvable', { seed, problem })
        problems.sayOnce('warn', `Seed ${seed}: ${problem}. Retrying.`)
      },
    })
  }
}
