/**
 * A fast-check arbitrary for any Unicode character. The built-in 'binary' unit takes two seconds to
 * initialize.
 */
import * as fc from 'fast-check'

/** UTF-16 surrogates are skipped because UTF-8 cannot encode them. */
const FIRST_SURROGATE = 0xd800
const SURROGATE_COUNT = 0x800

export const anyCharacter = fc
  .integer({ min: 0, max: 0x10ffff - SURROGATE_COUNT })
  .map((point) => String.fromCodePoint(point < FIRST_SURROGATE ? point : point + SURROGATE_COUNT))
