/** All lint rules of the book. */
import { appendixRule } from './appendices.ts'
import type { Rule } from './book.ts'
import { changeRule } from './changes.ts'
import { claimRule } from './claims.ts'
import { conclusionRule } from './conclusions.ts'
import { includeRule, listingRule } from './includes.ts'
import { linkRule, namedFileRule, sourceRule } from './links.ts'
import { paceRule } from './pace.ts'
import { playedRule } from './played.ts'
import { consoleRule, experimentRule, recordingRule } from './recordings.ts'
import { shapeRule } from './shape.ts'
import { structureRule } from './structure.ts'
import { summaryRule } from './summary.ts'
import { wholeRule } from './whole.ts'

/** The rules that only read the book and the source. */
export const staticRules: readonly Rule[] = [
  summaryRule,
  shapeRule,
  structureRule,
  wholeRule,
  paceRule,
  linkRule,
  namedFileRule,
  sourceRule,
  includeRule,
  listingRule,
  consoleRule,
  playedRule,
  appendixRule,
]

/** The rules that run the book's lessons. */
export const lessonRules: readonly Rule[] = [
  recordingRule,
  experimentRule,
  claimRule,
  conclusionRule,
  changeRule,
]
