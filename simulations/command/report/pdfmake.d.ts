/**
 * Declares the used subset of pdfmake. Its published types would pull the DOM types into all
 * sources.
 */
declare module 'pdfmake' {
  interface Size {
    readonly width: number
    readonly height: number
  }

  const pdfmake: {
    setFonts(fonts: Record<string, Record<'normal' | 'bold', Uint8Array>>): void
    setUrlAccessPolicy(allows: (url: string) => boolean): void
    setLocalAccessPolicy(allows: (path: string) => boolean): void
    createPdf(document: {
      pageSize: Size
      pageMargins: number
      info: { title: string; subject: string; creator: string; creationDate: Date }
      content: (Size & { svg: string; absolutePosition: { x: number; y: number } })[]
    }): { getBuffer(): Promise<Uint8Array> }
  }
  export = pdfmake
}

declare module 'pdfmake/build/vfs_fonts.js' {
  /** Base64 data by file name. */
  const fonts: Readonly<Record<string, string>>
  export = fonts
}
