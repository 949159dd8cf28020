// Improves the setup forms: hides the fields that do not apply, previews a schedule as it is edited, and asks before
// unsaved changes are lost.

const DEBOUNCE_MS = 300;
const TIMEOUT_MS = 15000;

let timer = 0;
let hasChanges = false;
let pending = new AbortController();

const editor = () => document.forms.namedItem('editor');

function hideUnusedFields() {
  const form = editor();
  if (!form) return;
  const values = new FormData(form);
  for (const field of form.querySelectorAll('[data-if]')) {
    const choice = String(values.get(field.getAttribute('data-if') ?? ''));
    field.toggleAttribute('hidden', !field.getAttribute('data-is')?.split(' ').includes(choice));
  }
}

async function updatePreview() {
  const form = editor();
  const preview = document.getElementById('preview');
  if (!form || !preview) return;
  const { signal } = (pending = new AbortController());
  const body = new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, String(value)]));
  const html = await fetch(form.action, { method: 'POST', body, signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]) })
    .then((response) => response.text())
    .catch(() => '');
  if (signal.aborted) return;
  // After a failure, the old preview would show shifts that the form no longer describes.
  const fresh = new DOMParser().parseFromString(html, 'text/html').getElementById('preview');
  preview.replaceChildren(...(fresh?.childNodes ?? ['The preview could not be loaded.']));
}

document.addEventListener('input', () => {
  hasChanges = true;
  hideUnusedFields();
  pending.abort();
  clearTimeout(timer);
  timer = setTimeout(updatePreview, DEBOUNCE_MS);
});
document.addEventListener('click', ({ target }) => {
  if (!(target instanceof Element)) return;
  // Every button changes the form or reviews it, and the links beside them are a deliberate way out.
  if (target.closest('#editor button')) hasChanges = true;
  else if (target.closest('#editor .submit a')) hasChanges = false;
});
// After saving, the page no longer has the form.
addEventListener('beforeunload', (event) => hasChanges && editor() && event.preventDefault());
// Submitting a form replaces the page's main element.
new MutationObserver(hideUnusedFields).observe(document.body, { childList: true });
hideUnusedFields();
