/** Writes docs/figures/spread.svg, for `npm run regenerate`. */
import { writeFileSync } from 'node:fs'
import { renderSpreadFigure } from './spread-figure.ts'

writeFileSync(new URL('figures/spread.svg', import.meta.url), await renderSpreadFigure())
