/** `npm run references`: regenerates the settings and command references of the manual and the book. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { renderSettingsPage } from '../../src/cli/settings-reference.js'
import { renderConsulReference } from '../../src/features/consul/agent/reference.js'
import { appendicesNow } from './appendices.js'
import { root } from './book.js'
import { commandsPage } from './command-reference.js'

writeFileSync(join(root, 'docs/settings.md'), renderSettingsPage())
writeFileSync(join(root, 'docs/cli.md'), commandsPage())
const consulPage = join(root, 'docs/consul.md')
writeFileSync(consulPage, renderConsulReference(readFileSync(consulPage, 'utf8')))
for (const [path, text] of appendicesNow()) writeFileSync(join(root, 'book/src', path), text)
