/**
 * `node scripts/launch.mjs FILE [ARGUMENT...]`: checks Node's version, installs missing packages, and
 * runs one of the project's files. It is JavaScript, so that an old Node gets as far as the check.
 */
import { fileURLToPath } from 'node:url'
import './node-version.mjs'

const url = new URL(`../${process.argv[2]}`, import.meta.url)
process.argv.splice(1, 2, fileURLToPath(url))
const { install } = await import('./install.ts')
install()
await import(url.href)
