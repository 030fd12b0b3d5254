/** Observes the seeds that have not responded, behind which a ring may exist. */
import { formatList } from '../../base/text/format-list.ts'
import type { Millis } from '../../base/machine.ts'
import { command, msg, setting } from '../../base/text/message.ts'
import { judgeBootstrap } from '../../cluster/bootstrap-verdict.ts'
import type { BootstrapCommand } from '../../cluster/ring-command.ts'
import { isLiveMember } from '../../gossip/member-status.ts'
import { createObservation, type HostObservation } from '../joining/observation.ts'
import { monotonic } from '../system/clock.ts'
import type { OperatorSources } from './operator-sources.ts'

/** Enough for a seed that has just started, and less than a client's timeout. */
export const SEED_WAIT_MS: Millis = 3000
const POLL_MS: Millis = 100

type SeedSources = Pick<OperatorSources, 'view' | 'listSeeds'>

/** One seed that responds is not enough: two rebuilt hosts may be cut off together. */
export function observeUnmetSeeds(sources: SeedSources): HostObservation[] {
  const silent = listSilentSeeds(sources)
  if (silent.length === 0) return []
  const what = `this agent has not met its ${silent.length === 1 ? 'seed' : 'seeds'} ${formatList(silent)}`
  const ifNew = msg`Only if this cluster never had a ring, run
    ${command('cluster bootstrap', '--ignore-silent-seeds')}, or start this agent once with
    ${setting('new')} and without ${setting('seeds')}`
  return [createObservation('unmet-seed', what, 'Start those agents', ifNew)]
}

/** Adds what the node cannot observe: only its host knows the names behind the seeds. */
export function withSilentSeeds(request: BootstrapCommand, sources: SeedSources): BootstrapCommand {
  const facts = observeUnmetSeeds(sources).map(({ kind, what, steps }) => ({
    kind,
    what: String(what),
    steps,
  }))
  return { ...request, facts: [...(request.facts ?? []), ...facts] }
}

/** Waits briefly while an operator's bootstrap would be refused for a silent seed. Decides nothing. */
export async function waitForSeeds(sources: OperatorSources): Promise<void> {
  const deadline = monotonic() + SEED_WAIT_MS
  const isHeld = (): boolean => {
    const { current, votedDigest, bootstrapFacts = [] } = sources.ring()
    if (current !== null || votedDigest !== '') return false
    const facts = [...bootstrapFacts, ...observeUnmetSeeds(sources)]
    return judgeBootstrap({ trigger: 'operator' }, facts).reason?.kind === 'unmet-seed'
  }
  while (isHeld() && monotonic() < deadline) if (!(await sources.scope.sleep(POLL_MS))) return
}

/** Lists the addresses that have yet to respond, and the names that have not resolved. */
function listSilentSeeds(sources: SeedSources): string[] {
  const { seeds, members } = sources.view()
  const own = seeds.filter(({ leadsTo }) => leadsTo === 'self')
  const met = [...seeds.filter(({ state }) => state === 'joined'), ...members.filter(isLiveMember)]
  const isMet = (address: string): boolean => met.some((each) => each.address === address)
  return sources.listSeeds().flatMap(({ seed, addresses, problem }) => {
    const others = addresses.filter((each) => own.every(({ address }) => address !== each))
    if (others.length === 0) return problem === undefined ? [] : [seed]
    // A name may list each host under IPv4 and IPv6, of which the agents use only one.
    const families = [...Map.groupBy(others, (address) => address.startsWith('[')).values()]
    return families.some((family) => family.every(isMet)) ? [] : others.filter((it) => !isMet(it))
  })
}
