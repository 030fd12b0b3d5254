/** Draws the figure of an exercise chapter from a run of the given code. */
import { assertDefined } from '../../src/base/assert.js'
import type { Chapter, Subject } from './chapter.js'
import { ofDesign } from './figures/design.js'
import { ofMembers } from './figures/members.js'
import { ofRing } from './figures/ring.js'
import { ofRows } from './figures/rows.js'
import { ofRunning } from './figures/running.js'
import { SEED } from './report.js'

const FIGURES = { ...ofDesign, ...ofMembers, ...ofRing, ...ofRows, ...ofRunning }

/** Returns SVG. The book shows the figure for its solution as of that chapter. */
export async function figureOf({ number }: Chapter, subject: Subject): Promise<string> {
  return assertDefined(FIGURES[number], `the figure of chapter ${number}`)(subject, SEED)
}
