/** The platform of a real agent: the system's clocks, its sockets and its state database. */
import { assertDefined } from '../../base/assert.ts'
import type { Address, Effect, Ticket } from '../../base/machine.ts'
import type { NodeCommand, NodeEvent } from '../../node/node.ts'
import { describeDiskError, describeDiskRemedy, type WriteFailure } from '../disk/disk-fault.ts'
import { StateLostError } from '../disk/state-database.ts'
import { StateStore } from '../disk/state-store.ts'
import { Driver } from '../driver.ts'
import { respondsOverUdp } from '../net/identity-check.ts'
import type { Platform, PlatformListener } from '../platform.ts'
import { machineClock } from '../system/clock.ts'
import type { AgentComponents } from './components.ts'

type PlatformComponents = Pick<
  AgentComponents,
  'configuration' | 'machine' | 'opened' | 'scopes' | 'transport'
>

export class SystemPlatform implements Platform {
  readonly clock = machineClock
  readonly driver: Driver<NodeCommand, NodeEvent>
  readonly store: StateStore
  private readonly components: PlatformComponents
  private listener: PlatformListener | undefined

  constructor(components: PlatformComponents) {
    const { machine, opened, scopes, transport } = components
    const getListener = (): PlatformListener => assertDefined(this.listener, 'a listener')
    this.components = components
    this.driver = new Driver(machine, {
      send: (to, bytes) => transport.datagrams.send(to, bytes),
      stream: (to, bytes, hold) => transport.streams.send(to, bytes, hold),
      persist: (ticket, key, bytes) => this.store.persist(ticket, key, bytes),
      event: (event) => getListener().onEvent(event),
    })
    this.store = new StateStore(
      opened.database,
      (ticket, ok) => getListener().onWriteResult(ticket, ok),
      () => scopes.storage.spawn(() => getListener().onWriteStalled()),
    )
  }

  setListener(listener: PlatformListener): void {
    this.listener = listener
  }

  command(command: NodeCommand): readonly Effect<NodeEvent>[] {
    return this.driver.command(command)
  }

  stored(ticket: Ticket, ok: boolean): void {
    this.driver.stored(ticket, ok)
  }

  diagnoseWriteFailure(): WriteFailure {
    const { dataDir } = this.components.configuration
    const cause = this.store.lastFailure
    return {
      cause,
      error: describeDiskError(cause, dataDir),
      remedy: describeDiskRemedy(cause, dataDir),
      isStateLost: cause instanceof StateLostError,
    }
  }

  setRoute(address: Address, route: Address | undefined): void {
    this.components.transport.endpoints.setRoute(address, route)
  }

  getRoute(address: Address): Address {
    return this.components.transport.endpoints.getRoute(address)
  }

  respondsOverUdp(address: Address): Promise<boolean> {
    const { configuration, transport } = this.components
    return respondsOverUdp(address, configuration.cluster, transport.datagrams)
  }

  retireConnections(address: Address): void {
    this.components.transport.streams.retireConnections(address)
  }
}
