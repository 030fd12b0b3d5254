/**
 * `npm run mine`: runs the cluster manager that the book's reader builds, after installing missing
 * dependencies.
 */
import './node-version.mjs'
import { install } from './install.mjs'
import { typescript } from './run.mjs'

install()
process.exitCode = typescript('book/course/mine.ts', process.argv.slice(2))
