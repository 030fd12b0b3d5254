/**
 * A fast-check arbitrary for any Unicode character. The built-in 'binary' unit takes two seconds to
 * initialize.
 */
import fc from 'fast-check'

/** UTF-16 surrogates are skipped because UTF-8 cannot encode them. */
const [FIRST_HALF, HALVES] = [0xd800, 0x800]

export const anyCharacter = fc
  .integer({ min: 0, max: 0x10ffff - HALVES })
  .map((point) => String.fromCodePoint(point < FIRST_HALF ? point : point + HALVES))
