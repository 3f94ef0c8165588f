/** Makes texts of others safe to display, whatever they contain. */

const SYMBOLS_OF_CONTROLS = 0x2400
/** More combining marks on a letter would cover other lines. */
const MARKS_MAX = 4

/** Tags are invisible letters. Only a region's flag needs them. */
const FLAG_OR_TAG = /(\u{1f3f4}[\u{e0030}-\u{e007a}]{3,7}\u{e007f})|[\u{e0000}-\u{e007f}]/gu

/** Keeps line breaks, tabs and direction marks. Nothing can move the cursor, reverse letters, or hide words. */
export function harmless(text: string): string {
  return (
    text
      .replace(/\r\n?|[\u2028\u2029]/g, '\n')
      // biome-ignore lint/suspicious/noControlCharactersInRegex: it replaces control characters
      .replace(/[\0-\x08\x0b-\x1f]/g, (sign) => String.fromCharCode(SYMBOLS_OF_CONTROLS + sign.charCodeAt(0)))
      .replaceAll('\x7f', '␡')
      .replace(/[\x80-\x9f\u202d\u202e]|\p{Cs}/gu, '�')
      .replace(FLAG_OR_TAG, '$1')
      .replace(new RegExp(`(\\p{M}{${MARKS_MAX}})\\p{M}+`, 'gu'), '$1')
  )
}

/** For names and descriptions, which stand beside other text: on a single line, and with nothing invisible but joiners. */
export function harmlessLine(text: string): string {
  return harmless(text)
    .replace(/[\u00ad\u061c\u180e\u200b\u200e\u200f\u202a-\u202c\u2060-\u206f\ufeff]/g, '')
    .replace(/\s+/g, ' ')
    .trim()
}

/** The number of columns that the text takes in a terminal. */
export function widthOf(text: string): number {
  let width = 0
  for (const { segment } of new Intl.Segmenter().segment(text)) {
    width += /^(\p{M}|\u200d)+$/u.test(segment)
      ? 0
      : /^[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6]|\p{Emoji_Presentation}|\ufe0f/u.test(
            segment,
          )
        ? 2
        : 1
  }
  return width
}
