/** All lessons, in the order of the book. */
import { billLesson } from './bill.ts'
import { driverLesson } from './driver.ts'
import { electionLesson } from './election.ts'
import { epidemicLesson, growthLesson } from './epidemic.ts'
import { herdLesson } from './herd.ts'
import { joiningLesson } from './joining.ts'
import type { Lesson } from './lesson.ts'
import { movedLesson } from './moved.ts'
import { opinionsLesson } from './opinions.ts'
import { phiLesson } from './phi.ts'
import { quorumLesson } from './quorum.ts'
import { ringLesson } from './ring.ts'
import { spreadLesson } from './spread.ts'
import { suspicionLesson } from './suspicion.ts'
import { timeoutLesson } from './timeout.ts'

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
