import { type Data, usePhoto } from '../data.ts'
import { UserError } from '../errors.ts'
import type { Task } from '../schema.ts'

const PIXELS_MAX = 1_200

export function Photo({ data, task }: { data: Data; task: Task }) {
  const { url, isLoading } = usePhoto(data, task.id)
  if (url) return <img className="photo" src={url} alt={task.title} draggable={false} />
  return <small className="photo">{isLoading ? 'Loading photo…' : 'Photo not available'}</small>
}

/** Scales a camera's photo down for the rules' size limit. Encoding it again also removes its GPS position. */
export async function shrink(file: File): Promise<Uint8Array> {
  const image = await createImageBitmap(file).catch(() => {
    throw new UserError(`${file.name} is not an image that this browser can read.`)
  })
  const scale = Math.min(1, PIXELS_MAX / Math.max(image.width, image.height))
  const canvas = new OffscreenCanvas(Math.ceil(image.width * scale), Math.ceil(image.height * scale))
  const context = canvas.getContext('2d')!
  context.fillStyle = 'white' // JPEG has no transparency
  context.fillRect(0, 0, canvas.width, canvas.height)
  context.drawImage(image, 0, 0, canvas.width, canvas.height)
  const blob = await canvas.convertToBlob({ type: 'image/jpeg', quality: 0.8 })
  return new Uint8Array(await blob.arrayBuffer())
}
