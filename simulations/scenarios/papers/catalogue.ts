/** The published experiments that can be reproduced. */
import { cassandraPaper } from './cassandra.js'
import { lifeguardPaper } from './lifeguard.js'
import type { Paper } from './paper.js'
import { phiAccrualPaper } from './phi-accrual.js'
import { rapidConflictsPaper } from './rapid-conflicts.js'
import { rapidPaper } from './rapid.js'
import { swimPaper } from './swim.js'

export const papers: readonly Paper[] = [
  swimPaper,
  lifeguardPaper,
  phiAccrualPaper,
  cassandraPaper,
  rapidPaper,
  rapidConflictsPaper,
]
