/** The refusal of an import file that is no text, or that can be read in more than one way. */
import { CommandFailure, EXIT_USAGE } from '../../../../cli/failure.ts'

export type RefusalReason =
  | 'encoding'
  | 'json'
  | 'layout'
  | 'delimiter'
  | 'header'
  | 'columns'
  | 'escapes'
  | 'double-escapes'
  | 'quote'
  | 'length'

export class InputRefusal extends CommandFailure {
  readonly reason: RefusalReason
  readonly line: number

  /** @param problem continues "line N", and ends with what to do */
  constructor(name: string, reason: RefusalReason, line: number, problem: string) {
    super(`${name}: line ${line} ${problem}`, EXIT_USAGE)
    this.reason = reason
    this.line = line
  }
}
