/** Prints `node-fields-COMMIT.txt` for the release whose commit is the argument. See README.md. */
import { pathToFileURL } from 'node:url'
import type * as Core from '../../src/entry/core.js'
import { buildCommit } from '../harness/release-builds.js'
import { listNodeFields } from './node-fields.js'

const [commit = ''] = process.argv.slice(2)
const entry = new URL('entry/core.js', pathToFileURL(buildCommit(commit)))
console.log(listNodeFields((await import(entry.href)) as typeof Core).join('\n'))
