/** Follows the state of a scenario's network through time, as its link faults begin and end. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Scenario } from '../../engine/scenario.ts'
import { isLinkFault, NetworkState, type ActiveLinkFault } from './network-state.ts'

interface LinkFaultStep {
  readonly at: Millis
  readonly fault: ActiveLinkFault
}

export class NetworkHistory {
  /** The nodes that have had a bad connection so far; bounded by the scenario. */
  readonly everImpaired = new Set<string>()
  private readonly scenario: Pick<Scenario, 'nodes' | 'links'>
  private readonly retention: Millis
  /** The faults that have not begun, the earliest last; bounded by the scenario. */
  private readonly upcoming: LinkFaultStep[]
  /** Bounded by the scenario. */
  private active: LinkFaultStep[] = []
  /** The states that have not ended, or only within the retention; bounded by the scenario. */
  private recent: { readonly state: NetworkState; readonly until: Millis }[] = []
  private nextChangeAt: Millis = 0

  /** @param retention how long a state is remembered after its end */
  constructor(scenario: Pick<Scenario, 'nodes' | 'links' | 'steps'>, retention: Millis) {
    this.scenario = scenario
    this.retention = retention
    this.upcoming = scenario.steps
      .flatMap(({ at, fault }) => (isLinkFault(fault) ? [{ at, fault }] : []))
      .filter(({ fault }) => fault.kind !== 'refuse' || fault.datagrams)
      .sort((one, other) => one.at - other.at)
      .reverse()
  }

  /**
   * Returns the present state and those within the retention.
   * @param now must not decrease between calls
   */
  advanceTo(now: Millis): NetworkState[] {
    const isRetained = ({ until }: { until: Millis }): boolean => now <= until + this.retention
    while (this.nextChangeAt <= now) {
      const state = this.applyChanges(this.nextChangeAt)
      for (const name of state.impaired) this.everImpaired.add(name)
      const entry = { state, until: this.nextChangeAt }
      if (isRetained(entry)) this.recent.push(entry)
    }
    this.recent = this.recent.filter(isRetained)
    return this.recent.map(({ state }) => state)
  }

  /** Returns the state that begins at `time`, and finds when it ends. */
  private applyChanges(time: Millis): NetworkState {
    const { upcoming, scenario } = this
    while ((upcoming.at(-1)?.at ?? Infinity) <= time) this.active.push(...upcoming.splice(-1))
    this.active = this.active.filter(({ at, fault }) => time < at + fault.span)
    const phases = this.active.map((step) => ({ ...step, ...this.findPhase(step, time) }))
    this.nextChangeAt = phases.reduce(
      (earliest, { until }) => Math.min(earliest, until),
      upcoming.at(-1)?.at ?? Infinity,
    )
    const faults = phases.flatMap(({ fault, isOn }) => (isOn ? fault : []))
    return new NetworkState(scenario.nodes, scenario.links, faults)
  }

  /** Whether an active fault is in effect at `time`, and until when that stays so. */
  private findPhase({ at, fault }: LinkFaultStep, time: Millis): { isOn: boolean; until: Millis } {
    const end = at + fault.span
    // A gap that is shorter than the retention never shows.
    if (fault.kind !== 'flipflop' || fault.off <= this.retention) return { isOn: true, until: end }
    const period = fault.on + fault.off
    let start = at + Math.floor((time - at) / period) * period
    // Rounding may have put the start one period too early.
    if (start + period <= time) start += period
    const isOn = time < start + fault.on
    return { isOn, until: Math.min(end, start + (isOn ? fault.on : period)) }
  }
}
