--
-- PostgreSQL database dump
--

\restrict atrdNzmR423GAc60AbT8iElPMVrQOBFWy9EOR5Oz5OxVRia2wsjnFeyfOksLkbW

-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: folkmoot_objects(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.folkmoot_objects() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog'
    AS $$BEGIN NEW.version = gen_random_uuid(); NEW.updated_at = now(); RETURN NEW; END$$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: folkmoot_objects; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.folkmoot_objects (
    kind text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    state json,
    types json,
    bytes bytea,
    alarm_at timestamp with time zone,
    updated_at timestamp with time zone DEFAULT now() NOT NULL,
    version uuid DEFAULT gen_random_uuid() NOT NULL
);


--
-- Data for Name: folkmoot_objects; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.folkmoot_objects VALUES ('wallets', 'user:42', '{"balance":5,"note":"a \"quote\", a \\ and a \u0000","history":[1.5,null,true]}', NULL, NULL, NULL, '2027-01-05 14:05:08.627982+00', 'c5fa6424-f103-4d9e-b894-edfc57a28cb4');
INSERT INTO public.folkmoot_objects VALUES ('경매', '서울 😀', '{"top":700,"bidder":"수요일"}', NULL, NULL, '2026-01-01 12:00:00.123+00', '2027-01-05 14:05:08.635389+00', '7b574f05-707d-4943-915d-9000a2636713');
INSERT INTO public.folkmoot_objects VALUES ('games', 'typed', '{"startedAt":"2026-01-01T00:00:00.000Z","scores":[["민수","10"]],"tags":["a"],"a.b":null,"limit":"Infinity","buffer":"AQI=","bytes":"Aw==","players":[{"name":"민수"}],"current":{"name":"민수"}}', '{"values":{"startedAt":["Date"],"scores":["map",{"0.1":["bigint"]}],"tags":["set"],"a\\.b":["undefined"],"limit":["number"],"buffer":[["custom","Buffer"]],"bytes":[["custom","bytes"]]},"referentialEqualities":{"current":["players.0"]},"v":1}', NULL, NULL, '2027-01-05 14:05:08.64566+00', 'b0d08cf1-efd5-43a0-b89b-7fd9d533bbf7');
INSERT INTO public.folkmoot_objects VALUES ('games', 'map', '[[1,"1970-01-01T00:00:00.000Z"]]', '{"values":["map",{"0.1":["Date"]}],"v":1}', NULL, NULL, '2027-01-05 14:05:08.658111+00', '5c9acfac-1160-4e5a-8126-5ebaa0816461');
INSERT INTO public.folkmoot_objects VALUES ('documents', '문서', NULL, NULL, '\x001eff', NULL, '2027-01-05 14:05:08.66058+00', '34582f97-cbf9-423a-bca5-b5f22cbec62b');


--
-- Name: folkmoot_objects folkmoot_objects_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.folkmoot_objects
    ADD CONSTRAINT folkmoot_objects_pkey PRIMARY KEY (kind, key);


--
-- Name: folkmoot_objects_kind_alarm_at_key_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX folkmoot_objects_kind_alarm_at_key_idx ON public.folkmoot_objects USING btree (kind, alarm_at, key) WHERE (alarm_at IS NOT NULL);


--
-- Name: folkmoot_objects new_version; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER new_version BEFORE UPDATE ON public.folkmoot_objects FOR EACH ROW WHEN ((new.version = old.version)) EXECUTE FUNCTION public.folkmoot_objects();


--
-- PostgreSQL database dump complete
--

\unrestrict atrdNzmR423GAc60AbT8iElPMVrQOBFWy9EOR5Oz5OxVRia2wsjnFeyfOksLkbW

