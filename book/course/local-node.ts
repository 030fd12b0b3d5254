/** One process of `npm run mine -- up 5`. It reads commands from its input, and prints events. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { startHost } from './given/host.ts'
import type { NodeEvent } from './given/node.ts'
import { EVENT_PREFIX } from './processes.ts'
import { watchRows, type RowsStored } from './row-watch.ts'
import * as solution from './solution/io.ts'
import { subjectCalled, type Written } from './subjects.ts'

const [whose = 'mine', dataDir = '', self = '', ...peers] = process.argv.slice(2)
const written = await subjectCalled(whose)
const sendCommand = await startHost(
  { ...loadIoClasses(written), partsOf: (start) => watchRows(written.partsOf(start), print) },
  {
    self,
    peers,
    dataDir,
    key: readFileSync(join(dataDir, '../key')),
    onEvent: print,
  },
)
createInterface({ input: process.stdin }).on('line', (line) => sendCommand(line.split(' ')))

function print(event: NodeEvent | RowsStored): void {
  process.stdout.write(`${EVENT_PREFIX}${JSON.stringify(event)}\n`)
}

/** Returns the reader's classes of chapter 30, with the book's in place of any that are missing. */
function loadIoClasses({ file }: Written): typeof solution {
  try {
    return { ...solution, ...(file('io') as typeof solution) }
  } catch {
    return solution
  }
}
