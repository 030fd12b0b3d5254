/** The list of the data directories in which a user's applications have stored a ring. */
import { hash } from 'node:crypto'
import { join } from 'node:path'
import { msg, setting } from '../../base/text/message.ts'
import { hasLeftMarker, readNodeManifest } from '../disk/node-manifest.ts'
import { filterAsync } from '../system/filter-async.ts'
import { identifyCluster } from './claim-rules.ts'
import { isNamed, type LocalIdentity, type Registration } from './local-identity.ts'
import { describeStored } from './neighbours.ts'
import { createObservation, type HostObservation } from './observation.ts'
import { isLasting, readFolder, writeRegistration } from './registrations.ts'

/** The named rings of agents with discovery. Each keeps other scripts from bootstrapping. */
const NAMED_RINGS = 'rings'
/** The other rings, which count only for their rows. */
const RINGS_WITH_ROWS = 'stores'

/** Never rejects, because the agent is running by now. */
export async function recordStoredRing(
  home: string,
  agent: Registration,
  { isDiscovered, hasRows }: { readonly isDiscovered: boolean; readonly hasRows: boolean },
): Promise<void> {
  const isNamedRing = isDiscovered && isNamed(agent)
  if (!isLasting(agent.dataDir, home) || (!isNamedRing && !hasRows)) return
  const name = `${hash('sha256', agent.dataDir).slice(0, 32)}.json`
  const path = join(home, isNamedRing ? NAMED_RINGS : RINGS_WITH_ROWS, name)
  await writeRegistration(path, agent).catch(() => undefined)
}

/**
 * Observes the stored rings that keep an agent with a disk from bootstrapping.
 * @param isServed for an agent with discovery: whether a peer runs in a directory
 */
export async function observeStoredRings(
  home: string | undefined,
  self: LocalIdentity,
  isServed?: (dataDir: string) => boolean,
): Promise<HostObservation[]> {
  if (home === undefined || !isLasting(self.dataDir, home)) return []
  const named = await readStoredRings(join(home, NAMED_RINGS))
  const all = [...named, ...(await readStoredRings(join(home, RINGS_WITH_ROWS)))]
  const withRows = await filterAsync(all, async (other) => {
    const { dataDir = '' } = other
    if (identifyCluster(other) !== identifyCluster(self) || isServed?.(dataDir)) return false
    return (await readNodeManifest(dataDir))?.keepsRows === true
  })
  const newestFirst = withRows.toSorted((a, b) => b.since - a.since).map((it) => it.dataDir ?? '')
  return [
    ...describeRows([...new Set(newestFirst)]),
    ...(isServed ? describeStored(self, named) : []),
  ]
}

function describeRows([newest, ...older]: readonly string[]): HostObservation[] {
  if (newest === undefined) return []
  const observation = createObservation(
    'stored-rival',
    `a ring with this cluster name has rows in ${[newest, ...older].join(' and in ')}`,
    msg`To keep those rows, start this agent with ${setting('dataDir', newest)}. If a deployment may
      delete that directory, stop its agent and move it to a lasting place first`,
    'If you no longer need that ring and its rows, move its data directories away',
    msg`For a separate ring, as in a test, give this agent its own ${setting('cluster', 'NAME')}`,
  )
  return [observation]
}

/** Returns the last agent of each directory that still has its ring. The others may be mounted again. */
function readStoredRings(folder: string): Promise<Registration[]> {
  const hasItsRing = async ({ dataDir = '', ringId }: Registration): Promise<boolean> =>
    (await readNodeManifest(dataDir))?.ringId === ringId && !hasLeftMarker(dataDir)
  return readFolder(folder, hasItsRing, false)
}
