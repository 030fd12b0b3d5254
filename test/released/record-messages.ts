/** Prints samples of every binary format of this checkout. See README.md. */
import * as fc from 'fast-check'
import { formats, type Format } from '../decoders/formats.ts'
import { toHex, toPlainJson, type MessageSample } from './fixtures.ts'

const DRAWS_PER_FORMAT = 3000
const MAX_SAMPLE_BYTES = 1500
const MIN_SAMPLES_PER_FORMAT = 3

function roundTrips(format: Format, bytes: Uint8Array): boolean {
  try {
    return toHex(format.reencode(bytes) ?? new Uint8Array()) === toHex(bytes)
  } catch {
    return false
  }
}

for (const format of formats) {
  const drawn = await fc.sample(format.encoded, { seed: 1, numRuns: DRAWS_PER_FORMAT })
  const seenKinds = new Set<string>()
  let printed = 0
  for (const bytes of drawn) {
    if (!bytes || bytes.length > MAX_SAMPLE_BYTES) continue
    const decoded = toPlainJson(format.decode(bytes))
    if (typeof decoded !== 'object' || decoded === null) continue
    // Each variant of each union is to occur in at least one sample.
    const kinds = JSON.stringify(decoded).match(/"(kind|state|stage)":"[^"]*"/g) ?? []
    if (printed >= MIN_SAMPLES_PER_FORMAT && kinds.every((kind) => seenKinds.has(kind))) continue
    for (const kind of kinds) seenKinds.add(kind)
    printed++
    const sample: MessageSample = {
      format: format.name,
      hex: toHex(bytes),
      decoded,
      roundTrips: roundTrips(format, bytes),
    }
    console.log(JSON.stringify(sample))
  }
}
