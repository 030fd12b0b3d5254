/** Draws the figure of an exercise chapter from a run of the given code. */
import { assertDefined } from '../../src/base/assert.ts'
import type { Chapter, Subject } from './chapter.ts'
import { ofDesign } from './figures/design.ts'
import { ofMembers } from './figures/members.ts'
import { ofRing } from './figures/ring.ts'
import { ofRows } from './figures/rows.ts'
import { ofRunning } from './figures/running.ts'
import { SEED } from './report.ts'

const FIGURES = { ...ofDesign, ...ofMembers, ...ofRing, ...ofRows, ...ofRunning }

/** Returns SVG. The book shows the figure for its solution as of that chapter. */
export async function figureOf({ number }: Chapter, subject: Subject): Promise<string> {
  return assertDefined(FIGURES[number], `the figure of chapter ${number}`)(subject, SEED)
}
