// mdBook ranks sections only by their words. The specifications repeat a word more often than the
// guide that a reader is looking for, and one long page can fill the whole list. So this script
// prefers the pages about tasks, and lowers each further section of the same page.
'use strict';

(() => {
    const taskPages = /^(start|guides|operate)\//;
    const taskBoost = 2;
    const repeatPenalty = 0.6;

    const byScore = (a, b) => b.score - a.score;
    const search = elasticlunr.Index.prototype.search;

    elasticlunr.Index.prototype.search = function (query, options) {
        const results = search.call(this, query, options).sort(byScore);
        const sectionsSeen = new Map();
        for (const result of results) {
            const page = window.search.doc_urls[result.ref].split('#')[0];
            const seen = sectionsSeen.get(page) ?? 0;
            sectionsSeen.set(page, seen + 1);
            result.score *= repeatPenalty ** seen;
            if (taskPages.test(page)) {
                result.score *= taskBoost;
            }
        }
        return results.sort(byScore);
    };
})();
