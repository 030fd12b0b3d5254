/** Returns the anchor that GitHub and mdBook generate for a heading. */
export function toAnchor(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\w\- ]/g, '')
    .replaceAll(' ', '-')
}

/** Returns the anchors of a Markdown page's headings. */
export function listHeadingAnchors(page: string): readonly string[] {
  return [...page.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => toAnchor(heading))
}
