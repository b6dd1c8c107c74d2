--
-- PostgreSQL database dump
--

\restrict v2aoRDYFIs8X49bAkaQbQFOtbDaree26ys3ReboLLkzewxxIgk9ieZkQk52KyZ4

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

SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: folkmoot_leases; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.folkmoot_leases (
    name text NOT NULL,
    holder text,
    token bigint NOT NULL,
    version bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    data jsonb NOT NULL
);


--
-- Data for Name: folkmoot_leases; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.folkmoot_leases VALUES ('nightly', NULL, 1799119285512119, 1, '2027-01-05 03:21:35.512121+00', '{"cursor": "42", "last run": "수요일"}');
INSERT INTO public.folkmoot_leases VALUES ('보고서', 'vm, process 25410, 5a812a82-9d8c-4ebe-9cbf-5df899114be4', 1799119285515457, 1, '2027-01-05 03:21:27.515459+00', '{"page": "7"}');


--
-- Name: folkmoot_leases folkmoot_leases_name_token_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.folkmoot_leases
    ADD CONSTRAINT folkmoot_leases_name_token_key UNIQUE (name, token);


--
-- Name: folkmoot_leases folkmoot_leases_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.folkmoot_leases
    ADD CONSTRAINT folkmoot_leases_pkey PRIMARY KEY (name);


--
-- PostgreSQL database dump complete
--

\unrestrict v2aoRDYFIs8X49bAkaQbQFOtbDaree26ys3ReboLLkzewxxIgk9ieZkQk52KyZ4

