import type { LucideIcon } from 'lucide-react'
import type { ComponentProps, CSSProperties } from 'react'

export function IconButton({
  icon: Icon,
  label,
  ...props
}: ComponentProps<'button'> & { icon: LucideIcon; label: string }) {
  return (
    <button type="button" className="icon" aria-label={label} title={label} {...props}>
      <Icon />
    </button>
  )
}

export function Avatar({ name }: { name: string }) {
  const letters = [...String(name)]
  const hue = letters.reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 360, 0)
  return (
    <span className="avatar" aria-hidden title={name} style={{ '--hue': hue } as CSSProperties}>
      {letters[0]}
    </span>
  )
}

export function Logo() {
  return (
    <div className="logo">
      <img src="/icon.svg" alt="" /> Board
    </div>
  )
}
