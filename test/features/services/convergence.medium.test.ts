/**
 * Checks the guarantee of service discovery under random faults: once they have ended, every running
 * node lists exactly what the others last announced, and the services of a dead node as down.
 */
import { expect, test } from '@jest/globals'
import { injectFault, type Fault } from '../../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import type { Millis } from '../../../src/base/machine.ts'
import {
  SERVICES_METADATA_KEY,
  UNHEALTHY_SERVICES_METADATA_KEY,
} from '../../../src/base/metadata-keys.ts'
import { Random } from '../../../src/base/random.ts'
import { Catalogue } from '../../../src/features/services/agent/catalogue.ts'
import type { Node } from '../../../src/node/node.ts'
import { encodeServiceHealth } from '../../../src/reports/metadata/service-health-metadata.ts'
import { encodeServices } from '../../../src/reports/metadata/service-metadata.ts'
import { createTestScope } from '../../agent/test-scope.ts'
import { sample } from '../../harness/soak.ts'

const SEED_COUNT = sample(300, 4)
const FAULT_COUNT = 20
const MAX_FAULT_MS: Millis = 15_000
/** Allows for the last fault, and for the detection of a death. */
const QUIET_MS: Millis = 60_000

class DiscoveryRun {
  readonly world: World
  private readonly random: Random
  private readonly catalogues = new Map<Node, Catalogue>()
  /** What the process of each host has last announced. */
  private readonly announced = new Map<VirtualHost, { port: number; state: string }>()

  constructor(seed: number) {
    this.random = Random.from(seed).fork('discovery')
    this.world = new World({ seed })
    for (const host of this.world.boot(4)) this.announce(host)
    this.world.run(2000)
  }

  /** Injects a fault and changes a service. Clients look services up meanwhile, which fills caches. */
  runStep(): void {
    const { random, world } = this
    const host = random.pick(world.hosts)
    const fault = this.pickFault(host)
    injectFault(world, fault)
    if (fault.kind === 'restart') this.announced.delete(host)
    this.announce(random.pick(world.hosts))
    world.run(random.between(0, 5000))
    for (const each of world.live) this.lookUp(each)
  }

  lookUp(host: VirtualHost): string[] {
    const node = assertDefined(host.node, 'a running node')
    const create = () => new Catalogue({ node, scope: createTestScope(), emit: () => undefined })
    return getOrCompute(this.catalogues, node, create)
      .getInstances('web')
      .map((each) => `${each.node}:${each.port} ${each.state}`)
      .sort()
  }

  listExpected(): string[] {
    return [...this.announced]
      .map(([host, { port, state }]) => `${host.name}:${port} ${host.hasProcess ? state : 'down'}`)
      .sort()
  }

  private announce(host: VirtualHost): void {
    const port = 1 + this.random.int(60_000)
    const state = this.random.pick(['up', 'failing'] as const)
    const publish = (key: string, value: Uint8Array | null): void =>
      this.world.sendCommand(host, { kind: 'publish', key, value })
    const service = { id: 'web', name: 'web', host: '', port, tags: [], texts: [] }
    publish(SERVICES_METADATA_KEY, encodeServices([service]))
    publish(
      UNHEALTHY_SERVICES_METADATA_KEY,
      state === 'up' ? null : encodeServiceHealth({ unhealthy: [{ id: 'web', state, words: '' }] }),
    )
    this.announced.set(host, { port, state })
  }

  private pickFault({ name }: VirtualHost): Fault {
    const nodes = [name]
    const others = this.world.hosts.map((each) => each.name).filter((each) => each !== name)
    const span = this.random.between(100, MAX_FAULT_MS)
    return this.random.pick<Fault>([
      { kind: 'restart', nodes, disk: 'kept' },
      { kind: 'stall', nodes, span },
      { kind: 'partition', sides: [nodes], span },
      { kind: 'cut', from: nodes, to: others, span },
      { kind: 'lossy', nodes, way: 'both', share: 0.5, span },
    ])
  }
}

test('every catalogue converges after faults, and after a death', () => {
  for (let seed = 1; seed <= SEED_COUNT; seed++) {
    const run = new DiscoveryRun(seed)
    const { world } = run
    const expectAgreement = (): void => {
      world.run(QUIET_MS)
      for (const host of world.live)
        expect({ seed, services: run.lookUp(host) }).toEqual({ seed, services: run.listExpected() })
    }
    for (let i = 0; i < FAULT_COUNT; i++) run.runStep()
    expectAgreement()
    world.crash(world.host('n4'))
    expectAgreement()
  }
})
