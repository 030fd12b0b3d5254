/** Generates the IDs by which a response and its log lines can be matched. */
import { randomBytes } from 'node:crypto'

/** The number of request IDs that are cut from one call to the random generator. */
const REQUEST_IDS_PER_DRAW = 256
const REQUEST_ID_DIGITS = 16

/** Returns a function that returns 16 random hexadecimal digits. */
export function createRequestIdGenerator(): () => string {
  let digits = ''
  let used = 0
  return () => {
    if (used === digits.length) {
      digits = randomBytes((REQUEST_IDS_PER_DRAW * REQUEST_ID_DIGITS) / 2).toString('hex')
      used = 0
    }
    return digits.slice(used, (used += REQUEST_ID_DIGITS))
  }
}
