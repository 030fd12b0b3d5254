/**
 * Dispatches the events of a simulated world to the hooks of all checks, and collects the
 * violations.
 */
import type { Millis } from '../../src/base/machine.js'
import { createGossipSettings } from '../../src/gossip/settings.js'
import type { VirtualHost } from '../host.js'
import type { Scenario } from '../scenario.js'
import type { World } from '../world.js'
import type { Check, Violation } from './check.js'
import type { CheckContext } from './check-context.js'
import { Excuses } from './excuses.js'
import { Truth } from './truth.js'

/** Limit per run. The first violation matters most, because later ones may be its consequences. */
const VIOLATIONS_MAX = 50

export class Inspector {
  /** At most `VIOLATIONS_MAX`. */
  readonly violations: Violation[] = []
  readonly excuses = new Excuses()
  private readonly world: World
  private readonly checks: readonly Check[] // bounded by the checks of a run
  private readonly began: readonly Hooked<'began'>[] // bounded by the checks
  private readonly changed: readonly Hooked<'changed'>[] // bounded by the checks
  private readonly stepped: readonly Hooked<'stepped'>[] // bounded by the checks
  /** The last observed start count of each host, by host index; bounded by the hosts. */
  private readonly lives: number[] = []

  constructor(
    world: World,
    scenario: Scenario,
    cluster: string,
    makers: readonly ((context: CheckContext) => Check)[],
  ) {
    this.world = world
    const { profile, ...changes } = scenario.settings
    const common = { scenario, settings: createGossipSettings(profile, changes), cluster }
    const truth = new Truth()
    const made = makers.map((make) => {
      const report = (host: VirtualHost, what: string): void => this.note(check, host, what)
      const check: Check = make({ ...common, truth, excuses: this.excuses, report })
      return check
    })
    this.checks = [truth, ...made]
    this.began = this.checks.filter(hooked('began'))
    this.changed = this.checks.filter(hooked('changed'))
    this.stepped = this.checks.filter(hooked('stepped'))
    this.listen()
  }

  /** Runs the checks that belong to the end of the run. */
  end(): void {
    const { hosts, now } = this.world
    for (const check of this.checks) check.ended?.(hosts, now)
  }

  private listen(): void {
    const { world } = this
    const sent = this.checks.filter(hooked('sent'))
    const told = this.checks.filter(hooked('told'))
    world.onStep = (host) => this.step(host)
    world.network.onSent = (message) => {
      for (const check of sent) check.sent(message)
    }
    world.onTold = ({ at, by, event }) => {
      const host = world.host(by)
      for (const check of told) check.told(event, host, at)
    }
  }

  private step(host: VirtualHost): void {
    const { node } = host
    if (node === undefined) return
    const { now } = this.world
    const step = { host, node, now }
    if (this.lives[host.index] !== host.life) {
      this.lives[host.index] = host.life
      node.table.keepChanges()
      for (const check of this.began) check.began(step)
    }
    for (const change of node.table.takeChanges()) {
      const rowChange = { host, change, now }
      for (const check of this.changed) check.changed(rowChange)
    }
    for (const check of this.stepped) check.stepped(step)
  }

  private note(check: Check, host: VirtualHost, what: string): void {
    if (this.violations.length >= VIOLATIONS_MAX) return
    const at: Millis = Math.round(this.world.now)
    this.violations.push({ at, check: check.name, host: host.name, what })
  }
}

type Hooked<K extends keyof Check> = Check & Required<Pick<Check, K>>

function hooked<K extends keyof Check>(hook: K): (check: Check) => check is Hooked<K> {
  return (check): check is Hooked<K> => check[hook] !== undefined
}
