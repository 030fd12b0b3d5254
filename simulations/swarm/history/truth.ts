/** What was really the case during a night. It follows from the injected faults alone. */
import type { Millis } from '../../../src/base/machine.ts'
import { isAbsence, type Night, type NightFault } from './night.ts'

export class NightTruth {
  readonly names: readonly string[]
  private readonly night: Night

  constructor(night: Night) {
    this.night = night
    this.names = [...night.nodes, ...(night.join ? [night.join] : [])].map(({ name }) => name)
  }

  /** Returns an instant of each state that the cluster had in a period. */
  listInstants(from: Millis, to: Millis): Millis[] {
    const changes = this.night.faults.flatMap(({ spells }) =>
      spells.flatMap((it) => [it.from, it.to]),
    )
    return [from, this.night.join?.at ?? from, ...changes].filter(
      (time) => time >= from && time <= Math.min(to, this.night.end),
    )
  }

  isRunning(name: string, time: Millis): boolean {
    const { join, faults } = this.night
    if (join?.name === name && time < join.at) return false
    return !faults.some((fault) => isAbsence(fault) && listAffected(fault, time).includes(name))
  }

  /** Returns the faults that keep two nodes from exchanging messages directly. */
  listSeparating(one: string, other: string, time: Millis): NightFault[] {
    return this.night.faults.filter((fault) => {
      const count = listAffected(fault, time).filter((it) => it === one || it === other).length
      return isAbsence(fault) ? count > 0 : count === (fault.kind === 'cut link' ? 2 : 1)
    })
  }

  /** Counts the nodes with which one cannot exchange messages directly. */
  countSeparated(name: string, time: Millis): number {
    return this.names.filter((it) => it !== name && this.listSeparating(name, it, time).length > 0)
      .length
  }

  /** Whether a node runs, and reaches no majority of those that do. */
  isCutOff(name: string, time: Millis): boolean {
    const running = this.names.filter((each) => this.isRunning(each, time))
    const reached = running.filter(
      (it) => it === name || !this.listSeparating(name, it, time).length,
    )
    return running.includes(name) && 2 * reached.length <= running.length
  }
}

function listAffected({ spells }: NightFault, time: Millis): string[] {
  return spells.flatMap(({ nodes, from, to }) => (time >= from && time < to ? nodes : []))
}
