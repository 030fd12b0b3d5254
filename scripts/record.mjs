/**
 * `npm run record`: regenerates the book's recorded outputs, so that changes show up in the diff.
 */
import './node-version.mjs'
import { install } from './install.mjs'
import { runTypeScript } from './run.mjs'

install()
process.exitCode = runTypeScript('book/workshop/record.ts', [])
