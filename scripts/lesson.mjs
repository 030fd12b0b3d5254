/**
 * `node scripts/lesson.mjs LESSON`: runs one of the book's simulations, after installing missing
 * dependencies.
 */
import './node-version.mjs'
import { install } from './install.mjs'
import { runTypeScript } from './run.mjs'

install()
process.exitCode = runTypeScript('book/workshop/lesson.ts', process.argv.slice(2))
