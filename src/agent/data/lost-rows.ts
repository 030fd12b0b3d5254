/**
 * Remembers that the log of LevelDB has lost rows, until repair has brought them back. The note is a file of its own:
 * LevelDB deletes the damaged log as it opens, so that the next start would find nothing.
 */
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { advise } from '../../base/advice.js'
import { TEST_DISK, type Finding } from '../../cluster/reports/finding.js'
import { replaceFile, syncFolder } from '../disk/whole-file.js'
import type { Log } from '../events/log.js'
import type { Findings } from '../health/own-findings.js'

const NAME = 'rows-were-lost'

const LOST: Finding = {
  code: 'rows.lost',
  grave: false,
  what: 'its disk had zeros in place of rows that it had acknowledged; it gets again those that other replicas have',
  ...advise(TEST_DISK),
}

export class LostRows {
  private readonly directory: string
  private readonly say: Log['say']
  private recover: (() => void) | undefined

  constructor(directory: string, say: Log['say']) {
    this.directory = directory
    this.say = say
  }

  /** Resolves once the note is on the disk. @param log the name of the damaged file */
  readonly found = async (log: string): Promise<void> => {
    await replaceFile(join(this.directory, NAME), `${log}\n`)
    await syncFolder(this.directory)
    this.say(
      'warn',
      `The log rows/${log} of this node is damaged: ${LOST.what}. ${LOST.next}`,
      LOST.steps,
    )
    this.recover?.()
  }

  /** @param regain has all rows compared anew, and resolves to whether that came to its end */
  begin(findings: Findings, regain: () => Promise<boolean>): void {
    const path = join(this.directory, NAME)
    this.recover = () => {
      findings.tell(LOST)
      // A note that stays only has the rows compared once more.
      void regain()
        .then((isWhole) => (isWhole ? rm(path) : undefined))
        .catch(() => undefined)
    }
    if (existsSync(path)) this.recover()
  }
}
