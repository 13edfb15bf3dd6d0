// Draws the Mermaid code blocks of a page. `npm run book` puts the library into the built site; without it they stay as text.
(() => {
  const blocks = [...document.querySelectorAll('code.language-mermaid')];
  if (blocks.length === 0) return;
  const script = document.createElement('script');
  script.src = new URL('mermaid.js', document.currentScript.src).href;
  script.addEventListener('load', () => {
    for (const block of blocks) {
      const figure = Object.assign(document.createElement('div'), {
        className: 'mermaid',
        textContent: block.textContent,
      });
      block.closest('pre').replaceWith(figure);
    }
    const isDark = document.documentElement.matches('.navy, .coal, .ayu');
    globalThis.mermaid.initialize({ startOnLoad: false, theme: isDark ? 'dark' : 'neutral' });
    void globalThis.mermaid.run();
  });
  document.head.append(script);
})();
