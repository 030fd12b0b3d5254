/** Compares the incidents of a night with its injected faults. No verdict of the product counts as true. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Incident } from '../../../src/features/history/core/incident.ts'
import { createGossipSettings } from '../../../src/gossip/settings.ts'
import { computeSilenceBound } from '../../checkers/time-bounds.ts'
import { isAbsence, type Night, type NightFault, type NightFaultKind } from './night.ts'
import type { NightRecord } from './night-run.ts'
import { NightTruth } from './truth.ts'

/** By how much a time that is told may miss the real one. */
const TOLERANCE_MS: Millis = 3000
/** A verdict may follow the end of its cause by this long. */
const LATE_VERDICT_MS: Millis = 10_000

/** The faults of which each cause of a down is true. */
const FAULTS_BY_CAUSE = new Map<string, readonly NightFaultKind[]>([
  ['stall', ['pause']],
  ['crash', ['crash']],
  ['stop', ['stop']],
  ['unrecorded', ['crash', 'host failure', 'power cut']],
  ['', ['pause', 'crash', 'stop', 'host failure', 'power cut']],
])

export type ToldIncident = Pick<
  Incident,
  'kind' | 'cause' | 'start' | 'end' | 'startsAfter' | 'nodes' | 'peers' | 'detail' | 'quorums'
>

export interface Falsehood {
  /** An incident that did not happen; one that names a healthy node; a fault that is in none. */
  readonly code: 'invented' | 'blamed' | 'omitted'
  readonly about: ToldIncident | NightFault
}

/** Whether a fault is one right line, or why that is not demanded of it. */
export type FaultOutcome = 'right' | 'wrong' | 'overlapping' | 'short' | 'unwitnessed'

export class NightJudge {
  private readonly night: Night
  private readonly record: NightRecord
  private readonly truth: NightTruth

  constructor(night: Night, record: NightRecord) {
    this.night = night
    this.record = record
    this.truth = new NightTruth(night)
  }

  findUntrue(incidents: readonly ToldIncident[]): Falsehood[] {
    const told = new Set<string>()
    return incidents.flatMap((about) => {
      const isExaggerated = this.outlastsFaults(about) || this.inventsLostQuorum(about)
      const code = this.check(about, told) ?? (isExaggerated ? 'invented' : undefined)
      return code === undefined ? [] : { code, about }
    })
  }

  /** Returns the faults that caused a recorded down or ended the run of a witness, and are in no incident. */
  findOmitted(incidents: readonly ToldIncident[]): Falsehood[] {
    const { truth, record } = this
    const omitted = record.downs.flatMap(({ by, of, at }) => {
      const instants = truth.listInstants(at - LATE_VERDICT_MS, at)
      const causes = instants.flatMap((time) => truth.listSeparating(by, of, time))
      return causes.some((fault) => incidents.some((it) => this.tells(it, fault))) ? [] : causes
    })
    // A power cut causes no verdict.
    const endedRuns = this.night.faults.filter(
      (fault) =>
        isAbsence(fault) &&
        fault.kind !== 'pause' &&
        fault.nodes.some((name) => this.isRead([name])) &&
        !incidents.some((it) => this.tells(it, fault)),
    )
    return [...new Set([...omitted, ...endedRuns])].map((about) => ({ code: 'omitted', about }))
  }

  rate(fault: NightFault, incidents: readonly ToldIncident[]): FaultOutcome {
    const { night, truth, record } = this
    const detection = this.getDetectionTime(fault)
    const getEnd = ({ to }: NightFault): Millis => to + LATE_VERDICT_MS
    if (
      night.faults.some((it) => it !== fault && it.from < getEnd(fault) && fault.from < getEnd(it))
    )
      return 'overlapping'
    if (fault.spells.some(({ from, to }) => Math.min(to, night.end) - from < detection))
      return 'short'
    const witnesses = record.histories.filter(({ name }) =>
      fault.kind === 'cut link' ? fault.nodes.includes(name) : truth.isRunning(name, fault.from),
    )
    if (witnesses.length === 0) return 'unwitnessed'
    const [line, ...more] = incidents.filter(
      (it) => isFault(it) && it.start <= getEnd(fault) && it.start >= fault.from - TOLERANCE_MS,
    )
    const isRight =
      line &&
      more.length === 0 &&
      line.start <= fault.from + detection &&
      line.end >= fault.to - TOLERANCE_MS &&
      this.isExact(line, fault)
    return isRight ? 'right' : 'wrong'
  }

  /** A link is found by a probe, whose turn comes once in two rounds, and four more. */
  getDetectionTime({ kind }: Pick<NightFault, 'kind'>): Millis {
    const settings = createGossipSettings('lan')
    const size = this.truth.names.length
    if (kind === 'cut link') return (2 * size + 8) * settings.probePeriod
    return computeSilenceBound(
      { settings, size, loss: 0 },
      { healthScore: 0, wasIrregular: false },
      1,
    )
  }

  /** @param told the absences that earlier incidents have told. None happened twice. */
  private check(incident: ToldIncident, told: Set<string>): Falsehood['code'] | undefined {
    const { truth, night, record } = this
    const { kind, cause, start, end } = incident
    const nodes = toNames(incident.nodes)
    const peers = toNames(incident.peers)
    const instants = truth.listInstants(start - LATE_VERDICT_MS, end)
    const wereSeparated = (one: string, others: readonly string[]): boolean =>
      instants.some((time) =>
        others.some((other) =>
          truth.listSeparating(one, other, time).some((it) => kind !== 'link' || !isAbsence(it)),
        ),
      )
    switch (kind) {
      case 'down':
        for (const name of nodes) {
          const absences = night.faults.filter((it) => isAbsence(it) && it.nodes.includes(name))
          // No history shows when a run ended during an isolation, if it recorded nothing of that.
          const wasCutOff = cause === 'unrecorded' && truth.isCutOff(name, start)
          const index = absences.findIndex(
            (it, i) =>
              !told.has(`${name} ${i}`) &&
              isDuring(incident, it, wasCutOff ? end : start) &&
              FAULTS_BY_CAUSE.get(cause)?.includes(it.kind),
          )
          if (index < 0)
            return instants.every((time) => truth.isRunning(name, time)) && absences.length === 0
              ? 'blamed'
              : 'invented'
          told.add(`${name} ${index}`)
        }
        return undefined
      case 'cut-off': {
        const first = instants.filter(
          (time) => time <= start + this.getDetectionTime({ kind: 'partition' }),
        )
        return nodes.every((name) => first.some((time) => truth.isCutOff(name, time)))
          ? undefined
          : 'blamed'
      }
      case 'unreachable':
      case 'link':
        return nodes.every((it) => wereSeparated(it, peers)) &&
          peers.every((it) => wereSeparated(it, nodes))
          ? undefined
          : 'invented'
      case 'ring': {
        const real = record.epochs.get(Number(/\d+/.exec(incident.detail))) ?? Infinity
        return Math.abs(start - real) <= TOLERANCE_MS ? undefined : 'invented'
      }
      case 'event':
        return this.hasHappened(incident) ? undefined : 'invented'
      default:
        return start >= 0 && start <= night.end ? undefined : 'invented'
    }
  }

  /**
   * Whether an outage is told to go on although all of its nodes had long been well. That of a node
   * which was not read is told to last until the node is seen again.
   */
  private outlastsFaults(incident: ToldIncident): boolean {
    const { truth } = this
    const end = Math.min(incident.end, this.night.end)
    const isUnseen = (name: string, time: Millis): boolean =>
      this.record.histories.every(
        (agent) => truth.listSeparating(agent.name, name, time).length > 0,
      )
    const isAffected = (name: string, time: Millis): boolean =>
      incident.kind === 'down'
        ? !truth.isRunning(name, time) || (!this.isRead([name]) && isUnseen(name, time))
        : truth.countSeparated(name, time) > 0
    const instants = truth.listInstants(end - LATE_VERDICT_MS, end)
    return (
      isFault(incident) &&
      !instants.some((time) => incident.nodes.some(({ name }) => isAffected(name, time)))
    )
  }

  /** With three replicas, a node lacks a quorum only while it is separated from two members. */
  private inventsLostQuorum({ start, end, nodes, quorums }: ToldIncident): boolean {
    const { truth } = this
    const instants = truth.listInstants(start - LATE_VERDICT_MS, end)
    const couldLack = (name: string): boolean =>
      instants.some((time) => truth.isRunning(name, time) && truth.countSeparated(name, time) >= 2)
    return quorums.some((it) => !(it.isOnlyThere ? toNames(nodes) : truth.names).some(couldLack))
  }

  /** A step of a clock is noticed only with the next entry. */
  private hasHappened({ cause, start, nodes }: ToldIncident): boolean {
    const { clocks, faults, join, end } = this.night
    const hasStarted = (name: string): boolean =>
      [
        name === join?.name ? join.at : 0,
        ...faults.flatMap(({ spells }) =>
          spells.filter((it) => it.nodes.includes(name)).map(({ to }) => to),
        ),
      ].some(
        (time) =>
          time >= start - TOLERANCE_MS &&
          time <= start + (nodes.length > 1 ? Infinity : TOLERANCE_MS),
      )
    if (cause === 'agent.ready') return toNames(nodes).every(hasStarted)
    if (cause !== 'clock.stepped') return start >= 0 && start <= end
    return toNames(nodes).every((name) =>
      clocks.some(({ node, at }) => node === name && at <= start + TOLERANCE_MS),
    )
  }

  /** The absence of a node that can testify must be told as such. A run that fails at once leaves no entry. */
  private tells(incident: ToldIncident, fault: NightFault): boolean {
    const { start, end, startsAfter = start } = incident
    const named = toNames([...incident.nodes, ...incident.peers])
    const hasRunAgain = fault.nodes.some((it) => this.truth.isRunning(it, fault.to + TOLERANCE_MS))
    const canTestify = isAbsence(fault) && this.isRead(fault.nodes) && hasRunAgain
    if (canTestify)
      return (
        incident.kind === 'down' &&
        isDuring(incident, fault, end) &&
        fault.nodes.some((it) => named.includes(it))
      )
    const isSameTime = startsAfter <= fault.to + LATE_VERDICT_MS && end >= fault.from
    // Of the nodes that cannot testify, those that a node lost while it was cut off are not named.
    return (
      isFault(incident) &&
      isSameTime &&
      (fault.nodes.some((it) => named.includes(it)) ||
        (incident.kind === 'cut-off' && !isAbsence(fault)))
    )
  }

  /** Where one side cannot testify, the right line says who lost whom. */
  private isExact({ kind, cause, ...line }: ToldIncident, fault: NightFault): boolean {
    const nodes = toNames(line.nodes)
    const peers = toNames(line.peers)
    const others = this.truth.names.filter(
      (name) => !fault.nodes.includes(name) && this.truth.isRunning(name, fault.from),
    )
    const isSame = (names: readonly string[]): boolean =>
      new Set(names).symmetricDifference(new Set(fault.nodes)).size === 0
    if (fault.kind === 'cut link') return kind === 'link' && isSame([...nodes, ...peers])
    if (
      fault.kind === 'crash' ||
      fault.kind === 'stop' ||
      (isAbsence(fault) && this.isRead(fault.nodes))
    )
      return (
        kind === 'down' &&
        isSame(nodes) &&
        FAULTS_BY_CAUSE.get(cause)?.includes(fault.kind) === true &&
        cause !== ''
      )
    if (this.isRead(this.truth.names) && others.length > fault.nodes.length)
      return kind === 'cut-off' && isSame(nodes)
    return kind === 'cut-off'
      ? isSame(nodes)
      : kind === 'unreachable' && (isSame(nodes) || isSame(peers))
  }

  private isRead(names: readonly string[]): boolean {
    return names.every((name) => this.record.histories.some((agent) => agent.name === name))
  }
}

function isFault({ kind }: ToldIncident): boolean {
  return kind === 'down' || kind === 'cut-off' || kind === 'unreachable' || kind === 'link'
}

/**
 * Whether the incident starts during the fault, and its bounds include the fault's start.
 * @param latest the end of an incident that repeats
 */
function isDuring(
  { start, startsAfter }: ToldIncident,
  fault: NightFault,
  latest = start,
): boolean {
  const isAfterBound = (startsAfter ?? -Infinity) <= fault.from + TOLERANCE_MS
  return isAfterBound && latest >= fault.from - TOLERANCE_MS && start <= fault.to + TOLERANCE_MS
}

function toNames(nodes: ToldIncident['nodes']): string[] {
  return nodes.map(({ name }) => name)
}
