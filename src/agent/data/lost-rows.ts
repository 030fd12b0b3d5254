/**
 * Remembers that rows were lost from LevelDB's log, or may have been lost by an engine, until
 * repair has restored them. A separate marker file is needed because LevelDB deletes a corrupt log
 * on opening, which would hide the loss from the next start.
 */
import { existsSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createFinding, describeFinding, type Finding } from '../../cluster/reports/finding.js'
import { replaceFile, syncFolder } from '../disk/whole-file.js'
import type { Log } from '../events/log.js'
import type { Findings } from '../health/own-findings.js'

const NAME = 'rows-were-lost'
/** Written to the marker file, instead of a log file name, if the engine caused the loss. */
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

  /**
   * Records that a LevelDB log is corrupt. Resolves once the marker is durable.
   * @param log the name of the corrupt file
   */
  readonly found = async (log: string): Promise<void> => {
    await this.note(log)
    this.say('warn', `rows/${log} is corrupt. ${describeFinding(ZEROED).text}`, ZEROED.steps)
    this.recover?.(ZEROED)
  }

  /**
   * Handles an engine whose data has been restored. The purge watermarks in memory may not match
   * that data, so recovery discards them before they are applied to any row.
   */
  readonly back = (): void => {
    this.say('warn', `Repairing all rows. ${describeFinding(RETURNED).text}`, RETURNED.steps)
    this.recover?.(RETURNED)
    // If the marker cannot be written, a restart still detects old data through the usual
    // stale-disk check.
    this.note(ENGINE).catch(() => undefined)
  }

  /**
   * Enables recovery, and starts it at once if a marker file exists.
   * @param regain repairs all rows from scratch, and resolves to whether it completed
   */
  begin(findings: Findings, regain: () => Promise<boolean>): void {
    const path = join(this.directory, NAME)
    this.recover = (finding) => {
      findings.tell(finding)
      // If the marker cannot be removed, the only cost is one more repair.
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
    // The marker's existence is what matters, even if it is unreadable.
    return ZEROED
  }
}
