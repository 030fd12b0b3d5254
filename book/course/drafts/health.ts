/** The module of chapter 19 before its last step. It is also the eighth bug of chapter 35. */
import { NEVER } from '../../../src/base/machine.ts'
import { LocalHealth } from '../solution/health.ts'

/** Calls nobody, so a node whose clock has stopped sends nothing. */
export class SilentHealth extends LocalHealth {
  protected override schedule(): void {
    this.callAt = NEVER
    super.schedule()
  }
}
