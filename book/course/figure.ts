/** The figure of each chapter of Parts II and III, drawn from a run of somebody's code. */
import { assertDefined } from '../../src/base/assert.js'
import type { Chapter, Subject } from './chapter.js'
import { ofDesign } from './figures/design.js'
import { ofMembers } from './figures/members.js'
import { ofRing } from './figures/ring.js'
import { ofRows } from './figures/rows.js'
import { ofRunning } from './figures/running.js'
import { SEED } from './report.js'

const FIGURES = { ...ofDesign, ...ofMembers, ...ofRing, ...ofRows, ...ofRunning }

/** As SVG. The book shows that of its own node as it is after the chapter. */
export async function figureOf({ number }: Chapter, subject: Subject): Promise<string> {
  return assertDefined(FIGURES[number], `the figure of chapter ${number}`)(subject, SEED)
}
