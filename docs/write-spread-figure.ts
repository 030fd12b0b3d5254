/** Writes docs/figures/spread.svg, for `npm run regenerate`. */
import { writeFileSync } from 'node:fs'
import { renderSpreadFigure } from './spread-figure.js'

writeFileSync(new URL('figures/spread.svg', import.meta.url), await renderSpreadFigure())
