-- Enforces REFERENCES for every client.
PRAGMA debros_foreign_keys = ON;

-- Row-level security. End users are denied whatever has no rule here, including all auth_ tables.
-- claim('email') is a verified address: debros.json rejects other tokens.
-- claim('sub') is the account's id.
-- Rules also check types and sizes, because rows sync to other people's devices. length() would stop at a NUL.
INSERT INTO debros_rules (on_table, action, allow) VALUES
  ('teams', 'read', 'id IN (SELECT team FROM members WHERE email IN
    (SELECT email FROM auth_user WHERE id = claim(''sub'')))'),
  ('teams', 'insert', 'owner = caller() AND claim(''email'') IN
    (SELECT email FROM auth_user WHERE id = claim(''sub''))
    AND typeof(id) = ''text'' AND octet_length(id) <= 36
    AND typeof(name) = ''text'' AND octet_length(name) BETWEEN 1 AND 240'),
  ('teams', 'update', 'owner = caller() AND new.id = old.id
    AND typeof(new.name) = ''text'' AND octet_length(new.name) BETWEEN 1 AND 240'),
  ('teams', 'delete', 'owner = caller()'),

  ('members', 'read', '(team IN (SELECT team FROM members WHERE person = caller()) OR email IN
    (SELECT email FROM auth_user WHERE id = claim(''sub'')))'),
  -- Only the owner invites, and cannot accept for anyone else.
  ('members', 'insert', 'team IN (SELECT id FROM teams WHERE owner = caller())
    AND typeof(email) = ''text'' AND octet_length(email) <= 254
    AND (person IS NULL OR (person = caller() AND email = claim(''email'')))'),
  -- Accepting an invitation, which cannot be moved to another team.
  ('members', 'update', 'email = claim(''email'') AND new.person = caller() AND new.team = old.team'),
  -- The owner removes others; others leave or decline.
  ('members', 'delete', 'CASE WHEN team IN (SELECT id FROM teams WHERE owner = caller())
    THEN person IS NOT caller() ELSE email = claim(''email'') END'),

  ('tasks', 'read', 'team IN (SELECT team FROM members WHERE person = caller())'),
  ('tasks', 'insert', 'team IN (SELECT team FROM members WHERE person = caller()) AND author = claim(''email'')
    AND typeof(id) = ''text'' AND octet_length(id) <= 36 AND created BETWEEN 0 AND 8.64e15
    AND typeof(title) = ''text'' AND octet_length(title) BETWEEN 1 AND 800
    AND status IN (''todo'', ''doing'', ''done'') AND hasPhoto IN (0, 1) AND ifnull(octet_length(photo), 0) <= 1000000'),
  ('tasks', 'update', 'team IN (SELECT team FROM members WHERE person = caller()) AND new.author = old.author
    AND new.id = old.id AND new.created = old.created
    AND typeof(new.title) = ''text'' AND octet_length(new.title) BETWEEN 1 AND 800
    AND new.status IN (''todo'', ''doing'', ''done'') AND new.hasPhoto IN (0, 1) AND ifnull(octet_length(new.photo), 0) <= 1000000'),
  ('tasks', 'delete', 'team IN (SELECT team FROM members WHERE person = caller())');

-- A token outlives its session by up to 15 minutes, so the rules check that the session still exists. Updates and deletes
-- must pass the read rule too. A token without `sid` is denied.
-- Add this condition to the read and insert rules of your own tables, with parentheses around a rule that has an OR.
UPDATE debros_rules SET allow = allow || '
    AND (claim(''sid'') = ''console'' OR EXISTS (SELECT 1 FROM auth_session WHERE id = claim(''sid'')))'
WHERE action IN ('read', 'insert');

-- The console's "Act as" has no session, and takes each claim from the user's column of that name.
-- Keep this column out of auth-schema.ts, so that Better Auth cannot put its value into a token.
ALTER TABLE auth_user ADD COLUMN sid TEXT GENERATED ALWAYS AS ('console');

CREATE TRIGGER team_deleted AFTER DELETE ON teams BEGIN
  DELETE FROM tasks WHERE team = old.id;
  DELETE FROM members WHERE team = old.id;
END;

-- Without these, the rules would scan.
CREATE INDEX members_team ON members (team);
CREATE INDEX teams_owner ON teams (owner);
