/**
 * Decides who is to blame for a silence. If A reports that B did not respond, the fault may be with
 * either: to a node with a bad link, every other one is silent. But that node has such trouble with
 * many peers, and each of them only with it. So a silence counts against the one of the two that has
 * recently had trouble with more peers, and against the accused if neither has.
 *
 * Demanding two accusers would not do. A group that is cut off has two, while a member that keeps
 * pausing often has only one.
 */
import { getOrCompute } from '../base/collections/cache.ts'
import { PHI_CRASH_PROOF } from '../gossip/accusation.ts'
import type { Gossip } from '../gossip/gossip.ts'
import type { HostId } from '../gossip/identity.ts'
import type { EvidenceLog } from '../gossip/table/evidence.ts'
import type { Evidence } from '../gossip/view.ts'
import { INCIDENT_WINDOW_MS } from './stability.ts'

/** That one member did not respond to another, by their names. */
interface Silence {
  readonly accuser: string
  readonly accused: string
}

/** For each culprit, the peers whose trouble with it is its fault. */
type Culprits = ReadonlyMap<string, ReadonlySet<string>>

/** A report asks for the evidence of every member, and would otherwise read the whole log for each. */
const cache = new WeakMap<EvidenceLog, { version: number; culprits: Culprits }>()

/**
 * Names culprits in turn, beginning with the node that has had trouble with the most peers. Its
 * trouble then no longer counts for those peers, so that it cannot discredit their other reports.
 */
function findCulprits(silences: readonly Silence[]): Culprits {
  const peers = new Map<string, Set<string>>()
  const timesAccused = new Map<string, number>()
  for (const { accuser, accused } of silences) {
    getOrCompute(peers, accuser, () => new Set()).add(accused)
    getOrCompute(peers, accused, () => new Set()).add(accuser)
    timesAccused.set(accused, (timesAccused.get(accused) ?? 0) + 1)
  }
  const candidates = [...peers].sort(
    ([a], [b]) => (timesAccused.get(b) ?? 0) - (timesAccused.get(a) ?? 0),
  )
  const culprits = new Map<string, Set<string>>()
  const most = Math.max(0, ...candidates.map(([, own]) => own.size))
  for (let count = most; count > 1; count--)
    for (const [name, own] of candidates) {
      if (own.size !== count) continue
      culprits.set(name, own)
      for (const peer of own) peers.get(peer)?.delete(name)
    }
  return culprits
}

/** Returns a member's evidence, in which the silences that count against their accuser are doubtful. */
export function weighEvidence(
  gossip: Pick<Gossip, 'evidence' | 'getEvidence'>,
  hostId: HostId,
  getName: (hostId: HostId) => string,
): readonly Evidence[] {
  const isAccuserToBlame = ({ by }: Evidence): boolean =>
    getCulprits(gossip.evidence, getName).get(by)?.has(getName(hostId)) === true
  return gossip
    .getEvidence(hostId)
    .map((entry) =>
      isSilence(entry) && isAccuserToBlame(entry) ? { ...entry, isDoubtful: true } : entry,
    )
}

function getCulprits(log: EvidenceLog, getName: (hostId: HostId) => string): Culprits {
  const cached = cache.get(log)
  if (cached?.version === log.version) return cached.culprits
  const entries = log.listLatest(INCIDENT_WINDOW_MS)
  const lastReturns = new Map<HostId, number>()
  for (const [i, [hostId, { kind }]] of entries.entries())
    if (kind === 'refuted' || kind === 'up') lastReturns.set(hostId, i)
  // Until a member responds again, it may be dead, which is no fault of its accusers.
  const silences = entries
    .filter(([hostId, entry], i) => isSilence(entry) && i < (lastReturns.get(hostId) ?? 0))
    .map(([hostId, { by }]) => ({ accuser: by, accused: getName(hostId) }))
  const culprits = findCulprits(silences)
  cache.set(log, { version: log.version, culprits })
  return culprits
}

function isSilence({ phi }: Pick<Evidence, 'phi'>): boolean {
  return phi !== null && phi !== PHI_CRASH_PROOF
}
