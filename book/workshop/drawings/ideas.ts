/** Lists the drawings that explain an idea. Unlike the other figures, they come from no run. */
import { drawStoppedClock } from '../stopped-clock.ts'
import { drawBoundaries, drawMoveBack, drawMoveForward } from './boundaries.ts'
import { drawCluster } from './cluster.ts'
import { drawAntiEntropy, drawOvertaking, drawRumor } from './gossip.ts'
import { drawMissedWrite, drawOverlap, drawTwoEpochs } from './quorums.ts'
import { drawIncarnations, drawIndirectProbe } from './swim.ts'
import { drawRackWalk, drawTokenCircle, drawTokenJoin } from './tokens.ts'
import { drawDeadline, drawWindow } from './views.ts'

const DRAWINGS = {
  cluster: drawCluster,
  overtaking: drawOvertaking,
  rumor: drawRumor,
  'anti-entropy': drawAntiEntropy,
  'indirect-probe': drawIndirectProbe,
  incarnations: drawIncarnations,
  'stopped-clock': drawStoppedClock,
  'token-circle': drawTokenCircle,
  'token-join': drawTokenJoin,
  'rack-walk': drawRackWalk,
  boundaries: drawBoundaries,
  'boundary-back': drawMoveBack,
  'boundary-forward': drawMoveForward,
  'views-window': drawWindow,
  'views-deadline': drawDeadline,
  'quorum-miss': drawMissedWrite,
  'quorum-overlap': drawOverlap,
  'quorum-epochs': drawTwoEpochs,
}

/** Returns each drawing by its path under book/src. */
export function drawIdeas(): Map<string, string> {
  return new Map(Object.entries(DRAWINGS).map(([name, draw]) => [`figures/${name}.svg`, draw()]))
}
