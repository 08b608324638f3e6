/* One JSON document per row, read through generated columns. */
CREATE TABLE recipes (
    slug TEXT NOT NULL PRIMARY KEY,
    cuisine TEXT AS (coalesce(json_extract(card, '$.tags."menu.cuisine"'), 'unknown')), -- before the column that it reads
    card TEXT NOT NULL DEFAULT '{}' CHECK (json_valid(card)),
    minutes INTEGER AS (json_extract(card, '$.minutes')),
    cook TEXT NOT NULL DEFAULT '',
    rating ANY,
    tasted TIMESTAMP NOT NULL DEFAULT '2001-02-03 04:05:06'
);
CREATE INDEX recipes_minutes ON recipes (minutes);
CREATE INDEX recipes_cuisine ON recipes (cuisine, cook) WHERE cook <> '';
