/** The published experiments that can be reproduced. */
import { cassandraPaper } from './cassandra.ts'
import { lifeguardPaper } from './lifeguard.ts'
import type { Paper } from './paper.ts'
import { phiAccrualPaper } from './phi-accrual.ts'
import { rapidConflictsPaper } from './rapid-conflicts.ts'
import { rapidPaper } from './rapid.ts'
import { swimPaper } from './swim.ts'

export const papers: readonly Paper[] = [
  swimPaper,
  lifeguardPaper,
  phiAccrualPaper,
  cassandraPaper,
  rapidPaper,
  rapidConflictsPaper,
]
