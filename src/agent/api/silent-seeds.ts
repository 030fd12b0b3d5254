/** Observes the seeds that have not responded, behind which a ring may exist. */
import { formatList } from '../../base/format-list.ts'
import { command, msg, setting } from '../../base/message.ts'
import { isLiveMember } from '../../gossip/member-status.ts'
import { createObstacle, type Obstacle } from '../joining/obstacle.ts'
import type { ApiSources } from './sources.ts'

/** The API returns this as JSON, so the field names and the code are frozen. */
export interface SilentSeedsWarning {
  readonly code: 'seeds-silent'
  readonly what: string
}

/** Warns if this agent has other seeds, and has met none of them. */
export function warnOfSilentSeeds(sources: ApiSources): SilentSeedsWarning[] {
  const seeds = listOtherSeeds(sources)
  if (seeds.length === 0 || seeds.some(({ isMet }) => isMet)) return []
  const what = `${describeSilence(seeds)}. If a ring exists there, this creates a second one, and the two never merge`
  return [{ code: 'seeds-silent', what }]
}

/** One seed that responds is not enough: two rebuilt hosts may be cut off together. */
export function observeUnmetSeeds(sources: ApiSources): Obstacle[] {
  const seeds = listOtherSeeds(sources)
  if (seeds.every(({ silent }) => silent.length === 0)) return []
  const ifNew = msg`Only if this cluster never had a ring, run ${command('cluster bootstrap')}, or start
    this agent once with ${setting('new')} and without ${setting('seeds')}`
  return [createObstacle('unmet-seed', describeSilence(seeds), 'Start those agents', ifNew)]
}

interface OtherSeed {
  /** Whether any of its addresses has responded. */
  readonly isMet: boolean
  /** The addresses that have yet to respond, or the name if it has not resolved. */
  readonly silent: readonly string[]
}

function describeSilence(seeds: readonly OtherSeed[]): string {
  const names = seeds.flatMap(({ silent }) => silent)
  return `this agent has not met its ${names.length === 1 ? 'seed' : 'seeds'} ${formatList(names)}`
}

/** Leaves out the addresses that lead to this agent. */
function listOtherSeeds(sources: ApiSources): OtherSeed[] {
  const { seeds, members } = sources.view()
  const own = seeds.filter(({ leadsTo }) => leadsTo === 'self')
  const met = [...seeds.filter(({ state }) => state === 'joined'), ...members.filter(isLiveMember)]
  const isMet = (address: string): boolean => met.some((each) => each.address === address)
  return sources.listSeeds().flatMap(({ seed, addresses, problem }): OtherSeed[] => {
    const others = addresses.filter((each) => own.every(({ address }) => address !== each))
    if (others.length === 0) return problem === undefined ? [] : [{ isMet: false, silent: [seed] }]
    // A name may list each host under IPv4 and IPv6, of which the agents use only one.
    const families = [...Map.groupBy(others, (address) => address.startsWith('[')).values()]
    const isComplete = families.some((family) => family.every(isMet))
    return [
      { isMet: others.some(isMet), silent: isComplete ? [] : others.filter((it) => !isMet(it)) },
    ]
  })
}
