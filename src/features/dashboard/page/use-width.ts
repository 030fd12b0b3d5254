import { useEffect, useRef, useState } from 'preact/hooks'

/** Returns a ref for an element, and that element's current width. */
export function useWidth() {
  const containerRef = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(320)
  useEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 320))
    if (containerRef.current !== null) observer.observe(containerRef.current)
    return () => observer.disconnect()
  }, [])
  return [containerRef, width] as const
}
