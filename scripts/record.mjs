/**
 * `npm run record`: regenerates the book's recorded outputs, so that changes show up in the diff.
 */
import './node-version.mjs'
import { install } from './install.mjs'
import { typescript } from './run.mjs'

install()
process.exitCode = typescript('book/workshop/record.ts', [])
