/**
 * A second, tiny memory beside the database: whose directory this is and the last generation it
 * spoke in. It is read before the database is touched, and written after the database has the same:
 * one that knows less than its witness has lost something.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { hasFeature } from '../../cluster/record/features.js'
import type { Configuration } from '../configuration/configuration.js'
import { nameOf, RingPlaceShape } from '../configuration/ring-place.js'
import type { Speaker } from '../events/log.js'
import { readShape, replaceFile } from './whole-file.js'

const NAME = 'witness.json'
const LEFT = 'left'

/** Raised when an older program could not read the directory of a newer one. */
export const WITNESS_FORMAT = 2
/** As long as the ring is below level 2, programs of level 1 may come back. */
const FORMAT_BEFORE_LOCKS = 1

const Shape = v.object({
  format: v.number(),
  cluster: v.string(),
  hostId: v.string(),
  generation: v.number(),
  /** Rows lie beside it. */
  keepsRows: v.optional(v.boolean(), false),
  /** Where others reached it; older agents did not write it. */
  address: v.optional(v.string()),
  /** What its settings said at the last start; older agents did not write it. */
  place: v.optional(RingPlaceShape),
  /** Its API was open to other hosts, and asked for no token; older agents did not write it. */
  openApi: v.optional(v.boolean()),
  /** It spoke with the keys in its own keyring; older agents did not write it. */
  ownKeys: v.optional(v.boolean()),
  /** It has the record of a ring; older agents did not write it. */
  hasRing: v.optional(v.boolean()),
  /** Where a few other members of its ring were reached; older agents did not write it. */
  others: v.optional(v.pipe(v.array(v.string()), v.readonly())),
})

export type Witness = Readonly<v.InferOutput<typeof Shape>>

/** undefined where there is none or it cannot be read: it is a help, not a need. */
export function readWitness(directory: string): Promise<Witness | undefined> {
  return readShape(join(directory, NAME), Shape)
}

/** Who says what an agent logs before it has opened its data directory. */
export async function speakerOf(given: Pick<Configuration, 'name' | 'dataDir'>): Promise<Speaker> {
  const witness = await readWitness(given.dataDir)
  return { name: nameOf(given), hostId: witness?.hostId ?? null }
}

/** @param features the level of its ring: an older program would take the record for damaged */
export async function writeWitness(
  directory: string,
  witness: Omit<Witness, 'format'>,
  features = 0,
): Promise<void> {
  const format = hasFeature(features, 'locks') ? WITNESS_FORMAT : FORMAT_BEFORE_LOCKS
  const text = JSON.stringify({ format, ...witness })
  await replaceFile(join(directory, NAME), `${text}\n`)
}

/**
 * Says in a file `left` that the node of this directory left the ring for good. Others have all that
 * it kept: whoever is to start a new node there may delete the directory.
 */
export async function noteLeft(directory: string, why = ''): Promise<void> {
  await replaceFile(join(directory, LEFT), `${why}\n`)
}

/** Whether the node of this directory left the ring for good, so that an agent with it cannot join again. */
export function hasLeft(directory: string): boolean {
  return existsSync(join(directory, LEFT))
}
