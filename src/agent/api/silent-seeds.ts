/** Guards a bootstrap against seeds that have not responded, behind which a ring may exist. */
import { formatList } from '../../base/format-list.js'
import { command, msg } from '../../base/message.js'
import { isLiveMember } from '../../gossip/member-status.js'
import { errorResponse } from './error-response.js'
import type { HttpResponse } from './http-response.js'
import type { ApiSources } from './sources.js'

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
export function rejectIfSeedIsSilent(sources: ApiSources): HttpResponse | undefined {
  const silent = listOtherSeeds(sources).filter(({ isMet }) => !isMet)
  if (silent.length === 0) return undefined
  return errorResponse(
    409,
    'seed.silent',
    `A ring may already exist: ${describeSilence(silent)}.`,
    msg`Retry once all seeds respond. Only if this cluster never had a ring, you may run
      ${command('cluster bootstrap')} instead.`,
  )
}

interface OtherSeed {
  readonly seed: string
  readonly isMet: boolean
}

function describeSilence(seeds: readonly OtherSeed[]): string {
  const names = formatList(seeds.map(({ seed }) => seed))
  return `this agent has not met its ${seeds.length === 1 ? 'seed' : 'seeds'} ${names}`
}

/** Leaves out the seeds that lead to this agent. A name is met if any of its addresses is. */
function listOtherSeeds(sources: ApiSources): OtherSeed[] {
  const { seeds, members } = sources.view()
  const own = seeds.filter(({ leadsTo }) => leadsTo === 'self')
  const met = [...seeds.filter(({ state }) => state === 'joined'), ...members.filter(isLiveMember)]
  return sources.listSeeds().flatMap(({ seed, addresses, problem }) => {
    const others = addresses.filter((each) => own.every(({ address }) => address !== each))
    if (others.length === 0 && problem === undefined) return []
    return { seed, isMet: met.some(({ address }) => others.includes(address)) }
  })
}
