/**
 * Remembers that the log of LevelDB has lost rows, or that an engine may have, until repair has brought them back. The note
 * is a file of its own: LevelDB deletes the damaged log as it opens, so that the next start would find nothing.
 */
import { existsSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createFinding, describeFinding, type Finding } from '../../cluster/reports/finding.js'
import { replaceFile, syncFolder } from '../disk/whole-file.js'
import type { Log } from '../events/log.js'
import type { Findings } from '../health/own-findings.js'

const NAME = 'rows-were-lost'
/** What the note says in place of the name of a log. */
const ENGINE = 'engine'

const ZEROED = createFinding('rows.lost', { detectedBy: 'log' })
const RETURNED = createFinding('rows.lost', { detectedBy: 'engine' })

export class LostRows {
  private readonly directory: string
  private readonly say: Log['say']
  private recover: ((finding: Finding) => void) | undefined

  constructor(directory: string, say: Log['say']) {
    this.directory = directory
    this.say = say
  }

  /** Resolves once the note is on the disk. @param log the name of the damaged file */
  readonly found = async (log: string): Promise<void> => {
    await this.note(log)
    this.say('warn', `rows/${log} is corrupt. ${describeFinding(ZEROED).text}`, ZEROED.steps)
    this.recover?.(ZEROED)
  }

  /** The engine has rows again. The floors in memory are not theirs, and are given up before anything is judged by them. */
  readonly back = (): void => {
    this.say('warn', `Repairing all rows. ${describeFinding(RETURNED).text}`, RETURNED.steps)
    this.recover?.(RETURNED)
    // Without the note a restart finds an earlier copy as it does any other.
    this.note(ENGINE).catch(() => undefined)
  }

  /** @param regain has all rows compared anew, and resolves to whether that came to its end */
  begin(findings: Findings, regain: () => Promise<boolean>): void {
    const path = join(this.directory, NAME)
    this.recover = (finding) => {
      findings.tell(finding)
      // A note that stays only has the rows compared once more.
      void regain()
        .then((isWhole) => (isWhole ? rm(path) : undefined))
        .catch(() => undefined)
    }
    if (existsSync(path)) this.recover(notedIn(path))
  }

  private async note(what: string): Promise<void> {
    await replaceFile(join(this.directory, NAME), `${what}\n`)
    await syncFolder(this.directory)
  }
}

function notedIn(path: string): Finding {
  try {
    return readFileSync(path, 'utf8').trim() === ENGINE ? RETURNED : ZEROED
  } catch {
    // That there is a note counts, whatever it says.
    return ZEROED
  }
}
