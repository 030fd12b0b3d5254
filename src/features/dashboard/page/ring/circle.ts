/**
 * Geometry on a circle centred at the origin. Angles are fractions of a turn, clockwise from the
 * top. Unlike the rest of the source, this file may use `Math.sin`, whose last bit differs between
 * engines, because it only draws.
 */

/** Formats a point as `x y`, for an SVG path. */
export function formatPoint(turn: number, radius: number): string {
  const [x, y] = pointAt(turn, radius)
  return `${x.toFixed(2)} ${y.toFixed(2)}`
}

export function pointAt(turn: number, radius: number): readonly [x: number, y: number] {
  const angle = turn * 2 * Math.PI
  return [Math.sin(angle) * radius, -Math.cos(angle) * radius]
}

/**
 * Returns the SVG path of an arc.
 * @param to may exceed 1; a full circle ends just short of its start
 */
export function createArcPath(from: number, to: number, radius: number): string {
  const end = getDrawableEnd(from, to)
  const large = end - from > 0.5 ? 1 : 0
  return `M${formatPoint(from, radius)}A${radius} ${radius} 0 ${large} 1 ${formatPoint(end, radius)}`
}

/** Returns the closed SVG path of the part of a band between two angles. */
export function createSectorPath(from: number, to: number, inner: number, outer: number): string {
  const end = getDrawableEnd(from, to)
  const large = end - from > 0.5 ? 1 : 0
  const back = `A${inner} ${inner} 0 ${large} 0 ${formatPoint(from, inner)}`
  return `${createArcPath(from, to, outer)}L${formatPoint(end, inner)}${back}Z`
}

/** An arc whose ends coincide is not drawn at all. */
function getDrawableEnd(from: number, to: number): number {
  return Math.min(to, from + 0.9999)
}

/** Returns a point's angle, from 0 to 1, and its distance from the centre. */
export function toPolar(
  x: number,
  y: number,
): { readonly turn: number; readonly distance: number } {
  const turn = Math.atan2(x, -y) / (2 * Math.PI)
  return { turn: turn < 0 ? turn + 1 : turn, distance: Math.hypot(x, y) }
}
