/** The published experiments that can be reproduced. */
import { cassandra } from './cassandra.js'
import { lifeguard } from './lifeguard.js'
import type { Paper } from './paper.js'
import { phiAccrual } from './phi-accrual.js'
import { rapidConflicts } from './rapid-conflicts.js'
import { rapid } from './rapid.js'
import { swim } from './swim.js'

export const papers: readonly Paper[] = [
  swim,
  lifeguard,
  phiAccrual,
  cassandra,
  rapid,
  rapidConflicts,
]
