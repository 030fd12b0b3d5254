/**
 * Chooses how hard gzip searches a block for repeated text. That search is the largest cost of a
 * backup, and finds nothing in values that are encrypted or compressed already.
 */
import { promisify } from 'node:util'
import { constants, gzip, type ZlibOptions } from 'node:zlib'

/**
 * The slices are spread over the block, because it may hold several kinds of rows. The first is twice
 * gzip's window, so that it shows the most distant repeats too.
 */
const SAMPLE = { slices: 16, sliceBytes: 4096, firstSliceBytes: 64 * 1024 }
/** A search must save this share of the size. */
const MIN_SEARCH_GAIN = 0.05
/** Text that shrinks further than this has long repeats, of which a short search misses many. */
const MAX_SHORT_SEARCH_RATIO = 6

const NO_SEARCH: ZlibOptions = { strategy: constants.Z_HUFFMAN_ONLY }
const SHORT_SEARCH: ZlibOptions = { level: 4 }
const FULL_SEARCH: ZlibOptions = { level: 6 }

/** Returns cheap options whose output is not much larger than that of gzip's default. */
export async function chooseCompression(text: Uint8Array): Promise<ZlibOptions> {
  const sample = takeSample(text)
  const [searched, unsearched] = await Promise.all([
    promisify(gzip)(sample, SHORT_SEARCH),
    promisify(gzip)(sample, NO_SEARCH),
  ])
  if (searched.length > (1 - MIN_SEARCH_GAIN) * unsearched.length) return NO_SEARCH
  return sample.length > MAX_SHORT_SEARCH_RATIO * searched.length ? FULL_SEARCH : SHORT_SEARCH
}

function takeSample(text: Uint8Array): Buffer {
  const step = Math.max(Math.ceil(text.length / SAMPLE.slices), SAMPLE.sliceBytes)
  const slices = [text.subarray(0, SAMPLE.firstSliceBytes)]
  for (let from = Math.max(step, SAMPLE.firstSliceBytes); from < text.length; from += step)
    slices.push(text.subarray(from, from + SAMPLE.sliceBytes))
  return Buffer.concat(slices)
}
