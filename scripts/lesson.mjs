/**
 * `node scripts/lesson.mjs LESSON`: runs one of the book's simulations, after installing missing
 * dependencies.
 */
import './node-version.mjs'
import { install } from './install.mjs'
import { typescript } from './run.mjs'

install()
process.exitCode = typescript('book/workshop/lesson.ts', process.argv.slice(2))
