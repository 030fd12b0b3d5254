/** All lessons, in the order of the book. */
import { billLesson } from './bill.js'
import { driverLesson } from './driver.js'
import { electionLesson } from './election.js'
import { epidemicLesson, growthLesson } from './epidemic.js'
import { herdLesson } from './herd.js'
import { joiningLesson } from './joining.js'
import type { Lesson } from './lesson.js'
import { movedLesson } from './moved.js'
import { opinionsLesson } from './opinions.js'
import { phiLesson } from './phi.js'
import { quorumLesson } from './quorum.js'
import { ringLesson } from './ring.js'
import { spreadLesson } from './spread.js'
import { suspicionLesson } from './suspicion.js'
import { timeoutLesson } from './timeout.js'

export const lessons: readonly Lesson[] = [
  opinionsLesson,
  timeoutLesson,
  epidemicLesson,
  growthLesson,
  phiLesson,
  suspicionLesson,
  movedLesson,
  ringLesson,
  spreadLesson,
  joiningLesson,
  herdLesson,
  electionLesson,
  quorumLesson,
  driverLesson,
  billLesson,
]
