/**
 * Falls back to English if the browser reports an invalid language tag. Otherwise, uPlot's number formatting would
 * throw.
 */
try {
  new Intl.NumberFormat(navigator.language)
} catch {
  Object.defineProperty(navigator, 'language', { value: 'en' })
}
