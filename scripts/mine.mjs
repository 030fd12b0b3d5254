/**
 * `npm run mine`: runs the cluster manager that the book's reader builds, after installing missing
 * dependencies.
 */
import './node-version.mjs'
import { install } from './install.mjs'
import { runTypeScript } from './run.mjs'

install()
process.exitCode = runTypeScript('book/course/mine.ts', process.argv.slice(2))
